import { CommandError, type ExitCode, exitCodes, findGroup, type GroupClient, type KnownGroup } from '@verdict/admin'
import { type GroupId, type GroupName, participantName } from '@verdict/protocol'
import type { Clock } from '@verdict/runtime'
import type { CommandContext } from '../command-context.ts'
import type { ObservedCalls } from '../findings/observation.ts'
import { Console, type ConsoleOptions } from './console.ts'
import { GroupWatch } from './group-watch.ts'
import { type RunCommand, reasonOf } from './run-command.ts'

/** How long the result of a permission check is used, because NATS logs each refusal. */
const permissionMs = 60_000

/** Services with failed calls whose outboxes are read, besides those that the operator has named. */
const maxFailingServices = 10

/** Runs one command line in this process. */
export type RunProgram = (args: readonly string[], context: CommandContext) => Promise<ExitCode>

export interface StartOptions extends Pick<ConsoleOptions, 'port' | 'onLink' | 'latest'> {
  readonly group: GroupName
  readonly known?: KnownGroup | undefined
  /** Addresses of the NATS servers, for display. */
  readonly address: string
  readonly clock: Clock
  /** Services whose failed deferred calls are shown. */
  readonly services?: readonly string[]
  readonly runProgram: RunProgram
  readonly context: Omit<CommandContext, 'terminal' | 'withGroupClient'>
}

/** A console with its connection to the group, which may be lost. */
export interface ConnectedConsole extends AsyncDisposable {
  /** The link for the next browser. It works once. */
  readonly link: string
  /** Sends all requests by this connection from now on. */
  connected(client: GroupClient): void
  /** There is no connection, for this reason. */
  disconnected(why: Error): void
}

/** @throws Error if the port is taken */
export async function startConsole(options: StartOptions): Promise<ConnectedConsole> {
  const { group, known, address, clock, services = [], latest, port, onLink } = options
  let client: GroupClient | undefined
  const run = commandRunner(options, () => client)
  const watch = new GroupWatch({
    name: group,
    known,
    address,
    clock,
    // Only the list of a service shows which of its failed calls were stopped. Without it, the service's count applies.
    requestCalls: async (failing) => {
      const others = failing.length > 0 && (await maySendOrders()) ? failing.slice(0, maxFailingServices) : []
      const replies = await requestCalls(run, group, [...new Set([...services, ...others])])
      return replies.filter(({ participant, unknown }) => unknown === undefined || services.includes(participant))
    },
  })
  let permission: { readonly isGranted: boolean; readonly atMs: number } | undefined
  const maySendOrders = async (): Promise<boolean> => {
    const connected = client
    if (connected === undefined) return false
    if (permission !== undefined && clock.nowMs() - permission.atMs < permissionMs) return permission.isGranted
    const found = await findGroup(connected, group).catch(() => undefined)
    if (found === undefined) return false
    permission = { isGranted: await isPermitted(connected, found.group), atMs: clock.nowMs() }
    return permission.isGranted
  }
  const runForPage: RunCommand = async (...args) => {
    const result = await run(...args)
    if (['call', 'service', 'lock'].includes(args[0] ?? '') && !['list', 'show'].includes(args[1] ?? ''))
      watch.invalidate()
    return result
  }
  const served = await Console.start({
    name: group,
    watch,
    run: runForPage,
    maySendOrders,
    latest,
    port,
    onLink,
  })
  return {
    get link() {
      return served.link
    },
    connected(next) {
      client = next
      watch.connected(next)
    },
    disconnected(why) {
      client = undefined
      watch.disconnected(why)
    },
    [Symbol.asyncDispose]: () => served[Symbol.asyncDispose](),
  }
}

function commandRunner({ context, runProgram }: StartOptions, client: () => GroupClient | undefined): RunCommand {
  return async (...args) => {
    const output = { out: '', err: '' }
    const write = (stream: keyof typeof output) => (text: string) => {
      output[stream] += text
    }
    const code = await runProgram(args, {
      ...context,
      terminal: { out: write('out'), err: write('err'), paint: (_, text) => text },
      withGroupClient: async (_, use) => {
        const connected = client()
        if (connected === undefined) throw new CommandError('unavailable', 'There is no connection to NATS.')
        return await use(connected)
      },
    })
    return { code, ...output }
  }
}

async function requestCalls(
  run: RunCommand,
  group: string,
  services: readonly string[],
): Promise<readonly ObservedCalls[]> {
  const results = await Promise.all(
    services.map((name) => run('call', 'list', '--json', `--group=${group}`, '--', name)),
  )
  return results.map((result, index) =>
    result.out === ''
      ? { participant: services[index] ?? '', unknown: reasonOf(result), failed: 0, calls: [] }
      : (JSON.parse(result.out) as ObservedCalls),
  )
}

/**
 * Whether NATS lets operator commands of this login through. Sends one that changes nothing: it reads which store a
 * service uses.
 */
async function isPermitted(client: GroupClient, group: GroupId): Promise<boolean> {
  try {
    await client.sendOrder(group, { type: 'move', participant: participantName('console') }, 'moved')
    return true
  } catch (error) {
    if (!(error instanceof CommandError)) throw error
    return error.exitCode !== exitCodes.unavailable
  }
}
