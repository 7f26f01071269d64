import { type Command, InvalidArgumentError, Option } from 'commander'
import type { CommandContext } from '../command-context.ts'
import type { RunProgram } from '../console/start-console.ts'
import type { DevOptions } from '../dev/run.ts'
import { groupOption, jsonOption, namespaceOption, port } from './options.ts'

/** Adds `verdict dev`. */
export function addDevCommand(program: Command, context: CommandContext, runProgram: RunProgram): void {
  program
    .command('dev')
    .description(
      'run what services need besides their databases, for development on this machine: a broker and a group',
    )
    .addOption(
      new Option('--servers <urls>', 'NATS servers that run already, instead of a broker').conflicts([
        'broker',
        'port',
      ]),
    )
    .addOption(
      new Option('--broker <kind>', 'which broker to start: nats-server if it is on PATH, else own').choices([
        'own',
        'nats-server',
      ]),
    )
    .addOption(
      new Option('--port <n>', 'port of the broker on 127.0.0.1, or the next free one (default: 4222)').argParser(port),
    )
    .option(
      '--console-port <n>',
      'port of the console on 127.0.0.1 (default: any free one with --port, otherwise 7070 if it is free)',
      port,
    )
    .addOption(
      new Option('--replicas <n>', 'how many replicas a new group has: 1, 3, 5 or 7 (default: 1)').argParser(replicas),
    )
    .option('--folder <dir>', "folder of the group's data, for one `verdict dev` at a time", '.verdict')
    .option('--fresh', 'delete the group that is there, and begin with a new one')
    .addOption(namespaceOption())
    .addOption(groupOption())
    .addOption(jsonOption('print one line of JSON once services can begin'))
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
