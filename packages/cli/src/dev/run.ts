import { join } from 'node:path'
import { CommandError, exitCodes, findGroup, GroupClient, onStopSignal } from '@verdict/admin'
import { groupIdOf } from '@verdict/coordinator'
import { groupName, namespace, ownerName } from '@verdict/protocol'
import { messageOf } from '@verdict/protocol/internal'
import { connectNats, natsAccess, systemClock, systemRandom, type World, withoutLogins } from '@verdict/runtime'
import { logStatus } from '@verdict/server'
import { createLog, type Log } from '@verdict/telemetry'
import { sdkInFolder, startTelemetryFrom } from '@verdict/telemetry/internal'
import type { CommandContext } from '../command-context.ts'
import { type RunProgram, startConsole } from '../console/start-console.ts'
import type { Terminal } from '../terminal/terminal.ts'
import { version } from '../version.ts'
import { type BrokerOptions, type DevBroker, findBroker, isExposed } from './broker.ts'
import { DevFolder } from './dev-folder.ts'
import { type RunningGroup, startGroup } from './group.ts'

export interface DevOptions extends BrokerOptions {
  readonly group: string
  readonly namespace: string
  readonly folder: string
  readonly consolePort?: number
  readonly replicas?: number
  readonly fresh?: true
  readonly json?: true
}

/** What `verdict dev --json` prints once services can connect. */
export interface RunningDev {
  /** The broker's address, for `VERDICT_NATS_URL`. */
  readonly url: string
  /** `own`, `nats-server`, or `given` for a server that was already running. */
  readonly broker: DevBroker['kind']
  /** The group's name and incarnation, such as `main_ct7ikp4z5ebxm`. */
  readonly group: string
  /** Path of the manifest. */
  readonly manifest: string
  /** The ids of the replicas. */
  readonly replicas: readonly string[]
  /** A link that shows the group in a browser. It works once. */
  readonly console: string
  /** The process id that a script must signal to stop `verdict dev`. A signal sent to `npx` stops only `npx`. */
  readonly pid: number
}

/** How long a stop may take. A NATS server that runs elsewhere may not reply any more. */
const maxStopMs = 10_000

/** After this time a message explains that Ctrl-C ends the process at once. */
const longStopMs = 1_000

/** How long to wait for another leader of the same name. An election that is running now is ignored. */
const duplicateGroupMs = 1_000

/** Runs a broker and a group in this process, until it receives a stop signal. @throws CommandError */
export async function runDev(options: DevOptions, context: CommandContext, runProgram: RunProgram): Promise<void> {
  const { terminal } = context
  const stopped = stopSignal(terminal)
  using home = new DevFolder(options.folder)
  await using broker = await findBroker(options)
  if (isExposed(options))
    terminal.err(
      `Warning: the broker listens on ${options.host} and has no login. Anyone who can reach it can call your services and decide their transactions, so use it only in a network that you trust.\n`,
    )
  const log = logFor(terminal)
  const sdk = sdkInFolder(join(options.folder, 'telemetry'))
  const telemetry = await startTelemetryFrom(sdk, { service: 'coordinator', version, log })
  await using _telemetry = { [Symbol.asyncDispose]: () => telemetry.stop() }
  await using bus = await connectNats({
    ...natsAccess({ servers: broker.url }),
    name: 'verdict dev',
    onStatus: (status) => logStatus(log, status),
  }).catch((cause: unknown) => {
    throw new CommandError('unavailable', messageOf(cause), { cause })
  })
  if (broker.kind === 'given') await refuseDuplicateGroup(bus, options)

  if (options.fresh) resetGroup(home, terminal)
  await using group = await openGroup(home, options, log, bus)

  const ended = Promise.race([stopped, broker.lost, group.failed])
  if ((await Promise.race([group.leading, ended])) === 'stopped') return
  await using served = await startConsole({
    group: groupName(options.group),
    address: withoutLogins(broker.url),
    clock: systemClock,
    latest: group.latest,
    // With `--port` this process runs beside others, so it leaves the console's usual port to them. For 0 the system
    // picks a port.
    port: options.consolePort ?? (options.port === undefined ? undefined : 0),
    onLink: (link) => {
      if (!options.json) terminal.out(`For another browser: ${link}\n`)
    },
    runProgram,
    context,
  }).catch((cause: unknown) => {
    const why = `The console cannot use its port: ${messageOf(cause)}. Choose another one with --console-port.`
    throw new CommandError('failure', why, { cause })
  })
  served.connected(new GroupClient(worldOf(bus), namespace(options.namespace), ownerName('cli')))
  const running: RunningDev = {
    url: withoutLogins(broker.url),
    broker: broker.kind,
    group: groupIdOf(group.manifest),
    manifest: home.manifestFile,
    replicas: group.manifest.replicas,
    console: served.link,
    pid: process.pid,
  }
  home.writeNote({ ...running, console: undefined }) // the link is a secret that admits its first user
  terminal.out(options.json ? `${JSON.stringify(running)}\n` : describe(running, broker, options, terminal))
  await ended
}

function worldOf(bus: World['bus']): World {
  return { bus, clock: systemClock, random: systemRandom }
}

/** Deletes the group, after a warning about what is lost. */
function resetGroup(home: DevFolder, { err }: Terminal): void {
  const lost = home.describe()
  if (lost === undefined) return
  err(
    `Starting fresh: the group ${lost} and all its recorded outcomes are deleted. If a service still has a branch prepared for that group, ` +
      'its transactions abort until you roll that branch back. `verdict status` shows how.\n',
  )
  home.deleteGroup()
}

/**
 * Starts the group in the folder, or a new one.
 * @throws CommandError
 */
async function openGroup(home: DevFolder, options: DevOptions, log: Log, bus: World['bus']): Promise<RunningGroup> {
  const { group: name, replicas, namespace } = options
  try {
    const manifest = await home.group({ name, ...(replicas && { replicas }) }, systemRandom)
    return await startGroup({ manifest, home, log, namespace, bus })
  } catch (cause) {
    const why = messageOf(cause)
    const failure = cause instanceof CommandError && cause.exitCode === exitCodes.usage ? 'usage' : 'failure'
    throw new CommandError(
      failure,
      `${why} You can also start over with --fresh, which deletes everything that the group has recorded.`,
      {
        cause,
      },
    )
  }
}

/** Resolves with the first signal to stop. */
function stopSignal({ err }: Terminal): Promise<'stopped'> {
  return new Promise((resolve) => {
    onStopSignal(['SIGINT', 'SIGTERM', 'SIGHUP'], () => {
      setTimeout(() => err('Still stopping. Press Ctrl-C again to exit immediately.\n'), longStopMs).unref()
      setTimeout(() => {
        err('Shutdown timed out.\n')
        process.exit(1)
      }, maxStopMs).unref()
      resolve('stopped')
    })
  })
}

/**
 * Refuses to start if another group of the same name uses the server: the two would reply to each other's requests.
 * @throws CommandError
 */
async function refuseDuplicateGroup(bus: World['bus'], { group, namespace: of }: DevOptions): Promise<void> {
  const client = new GroupClient(worldOf(bus), namespace(of), ownerName('cli'), duplicateGroupMs)
  const found = await findGroup(client, groupName(group)).catch(() => undefined)
  client.close()
  if (found === undefined) return
  throw new CommandError(
    'failure',
    `The group ${found.group} is already running at ${bus.address}, possibly in another \`verdict dev\`. Use that group, ` +
      'start a separate broker with --broker own, or keep the two groups apart with --namespace.',
  )
}

/** A log that writes one line for each warning. */
function logFor({ err }: Terminal): Log {
  const write = (text: string): void => {
    const { msg, level: _level, time: _time, name: _name, ...fields } = JSON.parse(text) as Record<string, unknown>
    const details = Object.keys(fields).length === 0 ? '' : ` ${JSON.stringify(fields)}`
    err(`verdict dev: ${String(msg)}${details}\n`)
  }
  return createLog({ name: 'coordinator', level: 'warn', base: {}, destination: { write } })
}

function describe(
  { url, group, replicas, console: link }: RunningDev,
  { kind, takenPort }: DevBroker,
  options: DevOptions,
  { paint }: Terminal,
): string {
  const statusCommand = [
    'npx verdict status',
    ...(url === defaultUrl ? [] : [`--servers ${url}`]),
    ...(options.group === 'main' ? [] : [`--group ${options.group}`]),
    ...(options.namespace === 'verdict' ? [] : [`--namespace ${options.namespace}`]),
  ].join(' ')
  const settings = [
    `VERDICT_NATS_URL=${url}`,
    ...(options.group === 'main' ? [] : [`VERDICT_GROUP=${options.group}`]),
    ...(options.namespace === 'verdict' ? [] : [`VERDICT_NAMESPACE=${options.namespace}`]),
  ]
  const escapes = 'VERDICT_ESCAPES=warn'
  const width = Math.max(...[statusCommand, escapes, ...settings].map(({ length }) => length))
  const line = (text: string, why: string): string => `  ${paint('green', text.padEnd(width))}  ${why}\n`
  const taken = takenPort === undefined ? '' : ` Port ${takenPort} is in use, so the next free port was chosen.`
  const size = replicas.length === 1 ? 'one replica' : `${replicas.length} replicas`
  return (
    `${paint('bold', `Verdict is running for development${kind === 'given' || isExposed(options) ? '' : ', reachable only from this machine'}.`)}${taken}\n\n` +
    settings.map((setting) => line(setting, 'set this in the environment of your services')).join('') +
    line(escapes, 'set this too, to see which lines escape from a transaction') +
    line(statusCommand, `shows the state of the group ${group}`) +
    (isExposed(options) && url.includes('//127.0.0.1:')
      ? '\nIn a container, replace 127.0.0.1 with the name of this machine, such as host.docker.internal.\n'
      : '') +
    `\nIn a browser: ${paint('green', link)}\n` +
    `\nIt uses ${brokers[kind]}, runs ${size} and stores its data in ${options.folder}. Press Ctrl-C to stop it.\n` +
    'Start PostgreSQL yourself. To enable prepared transactions, run `alter system set max_prepared_transactions = 200` and restart it.\n'
  )
}

const defaultUrl = 'nats://127.0.0.1:4222'

const brokers: Readonly<Record<DevBroker['kind'], string>> = {
  own: 'the built-in broker',
  'nats-server': 'the nats-server installed on this machine',
  given: 'an existing NATS server',
}
