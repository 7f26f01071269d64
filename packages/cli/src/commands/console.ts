import { CommandError, exitCodes, onStopSignal } from '@verdict/admin'
import { groupIdOf } from '@verdict/coordinator'
import { groupName } from '@verdict/protocol'
import { messageOf } from '@verdict/protocol/internal'
import { systemClock, withoutLogins } from '@verdict/runtime'
import { processClock, withTimeLimit } from '@verdict/runtime/internal'
import { readManifest } from '@verdict/server'
import type { Command } from 'commander'
import type { CommandContext } from '../command-context.ts'
import type { ConnectedConsole, RunProgram } from '../console/start-console.ts'
import { type GroupOptions, list, port, withGroupOptions } from './options.ts'

interface ConsoleOptions extends GroupOptions {
  readonly manifest?: string
  readonly port?: number
  readonly services?: readonly string[]
}

/** Pause before another attempt to connect to NATS, if the first one has failed. */
const reconnectMs = 1_000

/** Defines `verdict console`. */
export function defineConsoleCommand(command: Command, context: CommandContext, runProgram: RunProgram): void {
  withGroupOptions(command)
    .option('--port <n>', 'port on 127.0.0.1 (default: 7070, or a free port if 7070 is in use)', port)
    .option(
      '--services <names>',
      'comma-separated services whose failed deferred calls are shown with their errors',
      list,
    )
    .option('--manifest <file>', "the group's manifest, used to find the replicas if no leader has been seen yet")
    .addHelpText('after', '\nExample:\n  verdict console')
    .action((options: ConsoleOptions) => serveConsole(context, options, runProgram))
}

async function serveConsole(context: CommandContext, options: ConsoleOptions, runProgram: RunProgram): Promise<void> {
  const { out } = context.terminal
  const stopped = new Promise<'stopped'>((resolve) =>
    onStopSignal(['SIGINT', 'SIGTERM', 'SIGHUP'], () => resolve('stopped')),
  )
  const { startConsole } = await import('../console/start-console.ts')
  const manifest = options.manifest === undefined ? undefined : readManifest(options.manifest)
  const print = (link: string): void => out(options.json ? `${JSON.stringify({ link })}\n` : `${link}\n`)
  await using served = await startConsole({
    group: groupName(options.group),
    known: manifest && { group: groupIdOf(manifest), replicas: manifest.replicas },
    address: withoutLogins(options.servers),
    clock: systemClock,
    services: options.services ?? [],
    port: options.port,
    onLink: print,
    runProgram,
    context,
  }).catch((cause: unknown) => {
    const why = `The console cannot use its port: ${messageOf(cause)}. Choose another --port.`
    throw new CommandError('failure', why, { cause })
  })
  if (!options.json)
    out(
      'Open this link in a browser on this machine. Each link works once, and a new one is printed after you use it. Press Ctrl-C to stop.\n',
    )
  print(served.link)
  await stayConnected(context, options, served, stopped)
}

/** Connects to NATS until the console stops. The page shows why there is no connection. */
async function stayConnected(
  context: CommandContext,
  options: ConsoleOptions,
  served: ConnectedConsole,
  stopped: Promise<'stopped'>,
): Promise<void> {
  while (true) {
    try {
      return await context.withGroupClient(options, async (client) => {
        served.connected(client)
        await stopped
      })
    } catch (error) {
      if (!(error instanceof CommandError && error.exitCode === exitCodes.unavailable)) throw error
      served.disconnected(error)
      if (await withTimeLimit(processClock, reconnectMs, () => stopped.then(() => true))) return
    }
  }
}
