import { join } from 'node:path'
import { Cluster, canRunServers } from '../../../../infra/servers/cluster.ts'
import { type NatsServer, startNats } from '../../../../infra/servers/nats.ts'
import { type Environment, nodeCommand } from '../../../../infra/servers/process.ts'
import { cliProgram, outputOf, replicaProgram } from '../../../../infra/servers/verdict.ts'
import { root } from './checkout.ts'

export type NatsAddress = Pick<NatsServer, 'url' | 'pid'>

/** A running cluster, with the processes whose use of the machine is measured. */
export interface Coordinators {
  readonly cluster: Cluster
  /** The ids of the processes, whose names begin with `coordinator-` or `nats-server`. */
  readonly pids: ReadonlyMap<string, number>
}

interface MeasuredOptions {
  /** The number of members. The default is 3, and systems without Verdict have 0. */
  readonly replicas?: 0 | 1 | 3
  /** A checkout whose programs run instead of ours. */
  readonly checkout?: string
  readonly environment?: Environment
  readonly retentionMs?: number | undefined
}

/** Whether to run `verdict server`. */
export function usesServers(isPlainNats: boolean): boolean {
  return !isPlainNats && canRunServers()
}

/** Starts three servers if `usesServers` says so, and otherwise three replicas on a new NATS. The stack stops them. */
export async function startCoordinators(
  stack: AsyncDisposableStack,
  folder: string,
  isPlainNats: boolean,
  retentionMs?: number,
): Promise<Coordinators> {
  const nats = usesServers(isPlainNats) ? undefined : stack.use(await startNats())
  return stack.adopt(await startMeasured(nats, folder, { retentionMs }), ({ cluster }) => cluster.stop())
}

/** Starts plain replicas on a running NATS server, or without one `verdict server`. */
export async function startMeasured(
  nats: NatsAddress | undefined,
  folder: string,
  { replicas = 3, checkout = root, environment, retentionMs }: MeasuredOptions,
): Promise<Coordinators> {
  const pids = new Map<string, number>(nats?.pid === undefined ? [] : [['nats-server', nats.pid]])
  const options = { folder: join(folder, 'group'), logFolder: folder, natsUrl: nats?.url, retentionMs }
  if (replicas === 0) return { cluster: new Cluster(options), pids }
  await using unlessStarted = new AsyncDisposableStack()
  const cluster = await Cluster.create(['n1', 'n2', 'n3'].slice(0, replicas), {
    ...options,
    verdict: (variables, ...args) => outputOf([...nodeCommand(join(checkout, cliProgram)), ...args], variables),
  })
  const program = nodeCommand(join(checkout, nats ? replicaProgram : cliProgram)).slice(1)
  await unlessStarted.use(cluster).start({ environment, program })
  for (const { name, process, natsPid } of cluster.members) {
    pids.set(process.name, process.runningPid)
    if (natsPid !== undefined) pids.set(`nats-server-${name}`, natsPid)
  }
  unlessStarted.move()
  return { cluster, pids }
}
