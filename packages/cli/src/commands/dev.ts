import { isIP } from 'node:net'
import { type Command, InvalidArgumentError, Option } from 'commander'
import type { CommandContext } from '../command-context.ts'
import type { RunProgram } from '../console/start-console.ts'
import type { DevOptions } from '../dev/run.ts'
import { groupOption, jsonOption, namespaceOption, port } from './options.ts'

/** Defines `verdict dev`. */
export function defineDevCommand(command: Command, context: CommandContext, runProgram: RunProgram): void {
  command
    .addOption(
      new Option('--servers <urls>', 'use these running NATS servers instead of starting a broker').conflicts([
        'broker',
        'host',
        'port',
      ]),
    )
    .addOption(
      new Option(
        '--broker <kind>',
        'broker to start (default: nats-server if it is on PATH, otherwise own, the built-in broker)',
      ).choices(['own', 'nats-server']),
    )
    .addOption(
      new Option(
        '--port <n>',
        'port of the broker; if it is in use, the next free port is used (default: 4222)',
      ).argParser(port),
    )
    .option(
      '--host <address>',
      'address of the broker, such as 0.0.0.0 for containers; the broker has no login (default: 127.0.0.1)',
      host,
    )
    .option(
      '--console-port <n>',
      'port of the console on 127.0.0.1 (default: 7070, or a free port if 7070 is in use or --port is set)',
      port,
    )
    .addOption(
      new Option('--replicas <n>', 'number of replicas in a new group: 1, 3, 5 or 7 (default: 1)').argParser(replicas),
    )
    .option('--folder <dir>', "folder for the group's data; only one `verdict dev` can use it at a time", '.verdict')
    .option('--fresh', 'delete the existing group and create a new one')
    .addOption(namespaceOption())
    .addOption(groupOption())
    .addOption(jsonOption('print one line of JSON when services can connect'))
    .addHelpText('after', '\nExample:\n  verdict dev')
    .action(async (options: DevOptions) => {
      const { runDev } = await import('../dev/run.ts')
      await runDev(options, context, runProgram)
    })
}

function replicas(text: string): number {
  if (/^[1357]$/.test(text.trim())) return Number(text)
  throw new InvalidArgumentError('Expected 1, 3, 5 or 7.')
}

function host(text: string): string {
  const address = text
    .trim()
    .replace(/^\[(.*)\]$/, '$1')
    .replace(/^localhost$/i, '127.0.0.1')
  if (isIP(address)) return address
  throw new InvalidArgumentError('Expected an IP address of this machine without a port, or 0.0.0.0 for all of them.')
}
