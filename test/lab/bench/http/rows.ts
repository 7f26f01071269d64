import { existsSync, mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { type NatsServer, startBroker, whyNoNatsServer } from '../../../../infra/servers/nats.ts'
import { freePort } from '../../../../infra/servers/port.ts'
import { type Environment, nodeCommand, Process } from '../../../../infra/servers/process.ts'
import { dbosVersion } from '../common/dbos-version.ts'
import { UsageError } from '../common/options.ts'
import { System } from '../transfer/system.ts'
import { RestateCluster, restateVersion } from './restate-cluster.ts'
import { shopStore } from './shop-store.ts'

/** The systems that can place the README's order, in the order of the table. */
export const legends = {
  floor: 'plain HTTP without a transaction',
  saga: `DBOS ${dbosVersion()}`,
  restate: `the same saga on three replicated nodes of Restate ${restateVersion}, which receive the orders`,
  baseline: 'the SQL, messages and flushes of verdict, without any safety',
  before: 'the older checkout, like verdict',
  'old-servers': 'the older checkout, like servers',
  verdict: 'three replicas on one NATS server',
  control: 'a second copy of verdict, which shows the noise',
  single: 'one replica',
  server: 'one process of verdict server, with TLS and tokens',
  servers: 'three processes of verdict server, with TLS and tokens',
} as const

export type Row = keyof typeof legends

const allRows = Object.keys(legends) as readonly Row[]

const hasServers = (row: Row): boolean => row === 'server' || row === 'servers' || row === 'old-servers'
const isOlder = (row: string): boolean => row === 'before' || row === 'old-servers'

/** The values of `--rows` and `--before`. */
export interface RowOptions {
  readonly rows: string | undefined
  readonly before: string | undefined
}

/**
 * Returns the rows to run. `--before` adds `old-servers` if `servers` is chosen without `verdict`, and otherwise
 * `before`.
 * @throws Error if a row is not among those offered, or the older checkout cannot be used
 */
export function chooseRows(
  { rows, before }: RowOptions,
  offered: readonly Row[] = allRows,
  usual: readonly Row[] = offered,
): readonly Row[] {
  const named = rows?.split(',').map((row) => row.trim())
  const unknown = named?.find((row) => !offered.some((each) => each === row))
  if (unknown !== undefined) throw new UsageError(`--rows has "${unknown}": expected some of ${offered.join(', ')}.`)
  if (before === undefined && named?.some(isOlder))
    throw new UsageError('The rows before and old-servers need --before FOLDER.')
  if (before !== undefined && !existsSync(join(before, shopStore.program)))
    throw new UsageError(
      `${resolve(before)} has no ${shopStore.program}: expected a checkout of the previous release or later.`,
    )
  const wanted = named ?? usual
  const older = wanted.includes('servers') && !wanted.includes('verdict') ? 'old-servers' : 'before'
  const chosen = offered.filter((row) => (isOlder(row) ? before !== undefined && row === older : wanted.includes(row)))
  if (!chosen.some(hasServers) || whyNoNatsServer() === undefined) return chosen
  console.error('bench: the rows server and servers are skipped, because verdict server needs nats-server')
  return chosen.filter((row) => !hasServers(row))
}

export interface StartedRow {
  readonly system: System
  /** Its only NATS server. The rows `server` and `servers` have none. */
  readonly nats: NatsServer | undefined
}

/** Starts the system of a row, which the stack stops again. */
export async function startRow(
  stack: AsyncDisposableStack,
  row: Row,
  before: string | undefined,
  variables: Readonly<Record<string, string>> = {},
): Promise<StartedRow> {
  const { path: folder } = stack.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-bench-')))
  // The server of NATS_URL is not used, because the rows have the same names of groups and services.
  const broker = whyNoNatsServer() === undefined ? 'nats-server' : 'own'
  const nats = hasServers(row) ? undefined : stack.use(await startBroker(broker))
  const restate = row === 'restate' ? await RestateCluster.start(stack, folder) : undefined
  const environment = {
    ...variables,
    ...restate?.environment,
    NODE_ENV: 'production',
    ORDERS_URL: `http://127.0.0.1:${await freePort()}`,
    STOCK_URL: `http://127.0.0.1:${await freePort()}`,
  }
  const name = row === 'floor' || row === 'saga' || row === 'restate' || row === 'baseline' ? row : 'verdict'
  const system = await System.start(name, nats ?? 'servers', folder, {
    store: shopStore,
    environment,
    hasOwnGenerator: true,
    ...(row === 'baseline' && {
      store: { ...shopStore, program: 'test/lab/bench/http/baseline/service.ts' },
      beside: await startBaselineReplicas(stack, folder, { ...variables, NATS_URL: nats?.url ?? '' }),
    }),
    ...(restate && { beside: restate.pids }),
    ...((row === 'single' || row === 'server') && { replicas: 1 }),
    ...(isOlder(row) && before !== undefined && { checkout: resolve(before) }),
  })
  stack.defer(() => system.stop())
  if (restate !== undefined) {
    await restate.register(environment.ORDERS_URL)
    stack.defer(async () => void (await restate.checkReplication()))
  }
  return { system, nats }
}

/** Returns the ids of the processes, by name. */
async function startBaselineReplicas(
  stack: AsyncDisposableStack,
  folder: string,
  variables: Environment,
): Promise<ReadonlyMap<string, number>> {
  const pids = new Map<string, number>()
  const command = nodeCommand(join(import.meta.dirname, 'baseline', 'replica.ts'))
  for (const role of ['n1', 'n2', 'n3']) {
    const environment = { ...variables, ROLE: role, LOG_FILE: join(folder, `${role}.redo`) }
    const replica = stack.use(new Process({ name: `coordinator-${role}`, command, environment }))
    await replica.start()
    pids.set(replica.name, replica.runningPid)
  }
  return pids
}
