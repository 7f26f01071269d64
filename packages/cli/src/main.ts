#!/usr/bin/env node
import { version } from './version.ts'

const args = process.argv.slice(2)
/** What the program can answer without loading any command. */
const overviewArguments: ReadonlySet<string | undefined> = new Set(['--help', '-h', 'help', '--version', '-V'])

// Without top-level await: the program is packed as CommonJS, which has none.
// Telemetry has to start before any module of the coordinator is loaded.
if (args.length === 1 && args[0] === 'replica') void import('./replica-main.ts')
else void runCommand()

async function runCommand(): Promise<void> {
  // A reader such as `head` closes the pipe after the first lines.
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code !== 'EPIPE') throw error
    process.exit()
  })
  if (args.length === 1 && overviewArguments.has(args[0])) {
    const [{ Command }, { listCommands }] = await Promise.all([import('commander'), import('./command-list.ts')])
    const program = new Command()
    listCommands(program, version)
    return void program.parse(args, { from: 'user' })
  }
  const [{ systemRandom }, { withGroupClient }, { runProgram }, { processTerminal }, { withFileOf }] =
    await Promise.all([
      import('@verdict/runtime'),
      import('./requests/connection.ts'),
      import('./program.ts'),
      import('./terminal/terminal.ts'),
      import('@verdict/server'),
    ])
  // `verdict replica` reads the file itself, and may be given another one.
  if (args[0] !== 'replica') Object.assign(process.env, withFileOf(process.env))
  // Hides the arguments from the process list: an address may contain a login.
  process.title = 'verdict'
  process.exitCode = await runProgram(args, version, {
    terminal: processTerminal,
    wallMs: () => Date.now(),
    random: systemRandom,
    withGroupClient,
  })
}
