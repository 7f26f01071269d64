import { execFile } from 'node:child_process'
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { type NatsServer, startNats, whyNoNatsServer } from '../../../infra/servers/nats.ts'
import { nodeCommand, Process } from '../../../infra/servers/process.ts'
import { Fleet } from '../../processes/server/servers.ts'
import { programIn, root } from './checkout.ts'

const replicaNames = ['n1', 'n2', 'n3'] as const
/** How long the first election may take on a busy machine. */
const electionLimitMs = 60_000

export type NatsAddress = Pick<NatsServer, 'url' | 'pid'>
type Environment = Readonly<Record<string, string>>

export interface Leader {
  /** The name of its process. */
  readonly name: string
  readonly term: number
}

/** The replicas and the NATS servers of one system. */
export interface Coordinators extends AsyncDisposable {
  /** The ids of the processes, whose names begin with `coordinator-` or `nats-server`. */
  readonly pids: ReadonlyMap<string, number>
  /** The folder of each store, by the name of its process. */
  readonly stores: ReadonlyMap<string, string>
  /** Returns the address at which a service of this name connects, with its token if it needs one. */
  addressFor(service: string): Promise<string>
  /** The process that reports itself as the leader, if there is one. */
  leader(): Promise<Leader | undefined>
}

/** Whether to run `verdict server`. It needs `nats-server`, and cannot use the server of `NATS_URL`. */
export function usesServers(isPlainNats: boolean): boolean {
  return !isPlainNats && !process.env['NATS_URL'] && whyNoNatsServer() === undefined
}

/** Starts three servers if `usesServers` says so, and otherwise three replicas on one NATS server. The stack stops them again. */
export async function startCoordinators(
  stack: AsyncDisposableStack,
  folder: string,
  isPlainNats: boolean,
  retentionMs?: number,
): Promise<Coordinators> {
  if (usesServers(isPlainNats)) return stack.use(await startServers({}, retentionMs))
  return stack.use(await startReplicas(stack.use(await startNats()), folder, { retentionMs }))
}

/** Starts three processes of `verdict server`, each with its own `nats-server`, TLS and tokens. */
export async function startServers(environment: Environment = {}, retentionMs?: number): Promise<Coordinators> {
  await using stack = new AsyncDisposableStack()
  const fleet = stack.use(await Fleet.create(...replicaNames))
  // Unlike the fleet's own SIGKILL, this lets the servers export their telemetry and write their profiles.
  stack.defer(async () => void (await Promise.all(fleet.servers.map((server) => server.stop()))))
  if (retentionMs !== undefined) await prepareVolumes(fleet, retentionMs)
  await fleet.start({ environment })
  const pids = new Map<string, number>()
  const healthPorts = new Map<string, number>()
  for (const { name, pid = 0, natsPid = 0, port } of fleet.servers) {
    pids.set(`coordinator-${name}`, pid).set(`nats-server-${name}`, natsPid)
    healthPorts.set(`coordinator-${name}`, port + 2)
  }
  const running = stack.move()
  return {
    pids,
    stores: new Map(fleet.servers.map(({ name, data }) => [`coordinator-${name}`, join(data, name)])),
    addressFor: (service) => fleet.token(service),
    leader: () => findLeader(healthPorts),
    [Symbol.asyncDispose]: () => running.disposeAsync(),
  }
}

/** A group that servers found has the default retention. For another one, they must continue a group of `verdict group init`. */
async function prepareVolumes(fleet: Fleet, retentionMs: number): Promise<void> {
  const group = join(fleet.folder, 'group')
  await initialiseGroup(group, replicaNames, root, retentionMs)
  for (const { name, data } of fleet.servers)
    for (const entry of [name, 'manifest.json']) cpSync(join(group, entry), join(data, entry), { recursive: true })
}

export interface ReplicaOptions {
  /** The number of replicas. The default is 3, and systems without Verdict have 0. */
  readonly replicas?: 0 | 1 | 3
  /** A checkout whose programs run instead of ours. */
  readonly checkout?: string
  readonly environment?: Environment
  /** How long the group keeps settled transactions. */
  readonly retentionMs?: number | undefined
}

/** Starts replicas on a NATS server that is already running, and waits for a leader. The caller stops that server. */
export async function startReplicas(
  nats: NatsAddress,
  folder: string,
  { replicas = 3, checkout = root, environment = {}, retentionMs }: ReplicaOptions = {},
): Promise<Coordinators> {
  await using stack = new AsyncDisposableStack()
  const names = replicaNames.slice(0, replicas)
  const group = join(folder, 'group')
  if (replicas > 0) await initialiseGroup(group, names, checkout, retentionMs)
  const services = names.map(
    (name) =>
      new Process({
        name: `coordinator-${name}`,
        command: nodeCommand(join(checkout, programIn(checkout, 'services/coordinator/src/main.ts'))),
        environment: {
          ...environment,
          VERDICT_REPLICA: name,
          VERDICT_GROUP_FILE: join(group, 'manifest.json'),
          VERDICT_DATA_FOLDER: join(group, name),
          VERDICT_NATS_URL: nats.url,
          VERDICT_HTTP_PORT: '0',
        },
        logFolder: folder,
      }),
  )
  stack.defer(async () => void (await Promise.all(services.map((service) => service.terminate()))))
  await Promise.all(services.map((service) => service.start()))
  const healthPorts = new Map(services.map(({ name, port }) => [name, port]))
  if (replicas > 0) await waitForLeader(healthPorts)
  const pids = new Map(services.map(({ name, pid = 0 }) => [name, pid]))
  if (nats.pid !== undefined) pids.set('nats-server', nats.pid)
  const running = stack.move()
  return {
    pids,
    stores: new Map(names.map((name) => [`coordinator-${name}`, join(group, name)])),
    addressFor: () => Promise.resolve(nats.url),
    leader: () => findLeader(healthPorts),
    [Symbol.asyncDispose]: () => running.disposeAsync(),
  }
}

async function initialiseGroup(
  folder: string,
  names: readonly string[],
  checkout: string,
  retentionMs: number | undefined,
): Promise<void> {
  const args = ['group', 'init', '--name', 'main', '--replicas', names.join(','), '--folder', folder]
  if (retentionMs !== undefined) args.push('--retention-minutes', String(retentionMs / 60_000))
  const cli = join(checkout, 'packages', 'cli', 'src', 'main.ts')
  await promisify(execFile)(process.execPath, ['--conditions=@verdict/source', cli, ...args], { cwd: checkout })
}

async function waitForLeader(healthPorts: ReadonlyMap<string, number>): Promise<void> {
  const deadlineMs = performance.now() + electionLimitMs
  while ((await findLeader(healthPorts)) === undefined) {
    if (performance.now() > deadlineMs)
      throw new Error(`The replicas have elected no leader within ${electionLimitMs / 1_000} s.`)
    await sleep(100)
  }
}

async function findLeader(healthPorts: ReadonlyMap<string, number>): Promise<Leader | undefined> {
  for (const [name, port] of healthPorts) {
    const response = await fetch(`http://127.0.0.1:${port}/status`)
    const { role, term } = (await response.json()) as { role: string; term: number }
    if (role === 'leader') return { name, term }
  }
  return undefined
}
