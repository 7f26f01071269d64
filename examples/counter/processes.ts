// Runs the programs of this example as child processes, as you would in separate terminals.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'

/** Starts a program. The program receives SIGTERM when you call `stop`, or when this process ends. */
export function start(file: string, env: NodeJS.ProcessEnv = {}) {
  const child = spawn(process.execPath, [...process.execArgv, import.meta.filename, file], {
    env: { ...process.env, ...env },
    stdio: ['ignore', 'pipe', 'inherit', 'ipc'],
  })
  const finished = once(child, 'exit').then(([code, signal]) => {
    if (code !== 0 && signal !== 'SIGTERM') throw new Error(`${file} failed.`)
  })
  return {
    /** The lines that the program prints. */
    output: createInterface({ input: child.stdout as Readable }),
    /** Resolves when the last line of the program has run. For a service, that means it is serving. */
    started: once(child, 'message'),
    async stop() {
      if (child.connected) child.disconnect()
      await finished
    },
  }
}

/** Runs a program to its end, and prints its output. */
export async function run(file: string, env: NodeJS.ProcessEnv = {}) {
  const program = start(file, env)
  for await (const line of program.output) console.log(`  ${file}: ${line}`)
  await program.stop()
}

/** Returns the value of an environment variable that must be set. */
export function required(name: string): string {
  const value = process.env[name]
  if (!value) throw new Error(`Set ${name}, as README.md describes.`)
  return value
}

// In the child process:
if (process.argv[1] === import.meta.filename) {
  process.once('disconnect', () => process.kill(process.pid, 'SIGTERM'))
  process.channel?.unref()
  await import(`./${process.argv[2]}`)
  if (process.connected) process.send?.('started')
}
