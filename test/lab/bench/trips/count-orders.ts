import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { until } from '../../../../infra/servers/until.ts'
import { root } from '../common/checkout.ts'
import { startMeasured } from '../common/coordinators.ts'
import { Delays } from '../delays/delays.ts'
import { countWaits, tolerance, type Waits, type Workload } from './count-waits.ts'
import { type DatabaseKind, startDatabase } from './databases.ts'
import { type Servers, type ShopOptions, startShop } from './shop.ts'

/** The waits in sequence. A count is missing if it does not apply to the case, or is not measured. */
export interface Counts {
  /** Round trips to a database. */
  readonly database?: number
  /** NATS messages, including the leader's. */
  readonly messages?: number
  /** The NATS messages that are not the leader's, or without Verdict the HTTP requests. Each costs a round trip. */
  readonly network?: number
  readonly flushes?: number
}

export interface CountedCase {
  readonly name: CaseName
  readonly response: Counts
  readonly locked: Counts
  /** The measurements that were not nearly whole numbers. Their counts are rounded too. */
  readonly doubts: readonly string[]
}

interface Case extends Workload {
  readonly system: ShopOptions['system']
  /** Replaces the current `pg`. */
  readonly driver?: string
}

const withVerdict = { system: 'verdict', kind: 'default', waits: ['database', 'network', 'leader', 'flush'] } as const
const withoutVerdict = { kind: 'default', waits: ['database', 'network', 'flush'] } as const

const cases = {
  default: withVerdict,
  // With slow messages, the order before would take so long that the offers of instances lapse (H11).
  'back-to-back': { ...withVerdict, waits: ['database'], isBackToBack: true },
  key: { ...withVerdict, kind: 'key' },
  'after-lock': { ...withVerdict, kind: 'lock' },
  'no-wait': { ...withVerdict, kind: 'never' },
  function: { ...withVerdict, kind: 'function' },
  with: { ...withVerdict, kind: 'with' },
  'pg-8.20': { ...withVerdict, driver: 'pg-8-20' },
  saga: { ...withoutVerdict, system: 'saga' },
  plain: { ...withoutVerdict, system: 'plain' },
} as const satisfies Record<string, Case>

export type CaseName = keyof typeof cases

/** The cases that can run on a database. */
export function casesOn(database: DatabaseKind): readonly CaseName[] {
  return database === 'postgres'
    ? (Object.keys(cases) as CaseName[])
    : ['default', 'back-to-back', 'key', 'after-lock', 'no-wait']
}

/**
 * Counts the waits of the README's order on three servers, and yields each case when it is done.
 * @param checkout the checkout whose packages the services load
 * @throws Error if an order fails or the leader changes
 */
export async function* countOrders(
  database: DatabaseKind,
  names: readonly CaseName[],
  checkout: string = root,
): AsyncGenerator<CountedCase> {
  await using stack = new AsyncDisposableStack()
  const servers = await startServers(stack, database)
  const shopOf = ({ system, driver = database === 'postgres' ? 'pg' : 'mysql2' }: Case) => ({
    system,
    driver,
    checkout,
  })
  // Cases with the same services share them, because starting services takes longer than counting.
  for (const group of Map.groupBy(names, (name) => JSON.stringify(shopOf(cases[name]))).values()) {
    await using services = new AsyncDisposableStack()
    const shop = await startShop(services, servers, shopOf(cases[group[0] ?? 'default']))
    for (const name of group) {
      const measured = await countWaits(shop, cases[name])
      if ((await servers.cluster.leader())?.term !== servers.leader.term)
        throw new Error(`The leader changed during the case ${name}, so its counts are wrong. Run it again.`)
      const doubts = Object.entries(measured).flatMap(([span, waits]) =>
        Object.entries(waits)
          .filter(([, count]) => Math.abs(count - Math.round(count)) > tolerance)
          .map(([wait, count]) => `${span}, ${wait}: ${count.toFixed(2)}`),
      )
      yield { name, response: countsOf(measured.response), locked: countsOf(measured.locked), doubts }
    }
  }
}

async function startServers(stack: AsyncDisposableStack, database: DatabaseKind): Promise<Servers> {
  const delays = stack.use(new Delays({ flushMs: 0, roundTripMs: 0 }))
  const { path: folder } = stack.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-trips-')))
  const databases = { orders: await startDatabase(stack, database), stock: await startDatabase(stack, database) }
  const environment = { ...delays.environment, NODE_ENV: 'production' }
  const cluster = stack.use((await startMeasured(undefined, folder, { environment })).cluster)
  return { delays, cluster, leader: await until(() => cluster.leader()), databases }
}

function countsOf({ database, network, leader, flush }: Waits): Counts {
  const whole = (count: number): number => Math.max(0, Math.round(count))
  return {
    ...(database !== undefined && { database: whole(database) }),
    ...(network !== undefined && leader !== undefined && { messages: whole(network) + whole(leader) }),
    ...(network !== undefined && { network: whole(network) }),
    ...(flush !== undefined && { flushes: whole(flush) }),
  }
}
