import { setTimeout as sleep } from 'node:timers/promises'
import type { Fate } from '../../../infra/servers/database-proxy.ts'
import { until } from '../../../infra/servers/until.ts'
import type { Instance, OrderKind, ServiceName, Shop } from './shop.ts'

export interface Fault {
  readonly name: string
  /** The service that fails, or whose database fails. Transactions that use it may abort. */
  readonly fails?: ServiceName | 'coordinators'
  /** How the orders that call stock differ from the usual ones. */
  readonly orders?: Pick<OrderKind, 'own' | 'slowMs'>
  /** Causes the fault, and repairs it. */
  run(shop: Shop): Promise<void>
}

/** Longer than a transaction waits for earlier commits, and than the leader holds an outcome back. */
const faultMs = 7_000

const steps = { prepare: /prepare transaction/i, commit: /commit prepared/i }

/** A statement that an instance has sent, and that its database has not received. */
interface Held {
  readonly instance: Instance
  readonly release: (fate: Fate) => void
}

/** Holds the next matching statement of any instance of a service. */
async function hold(shop: Shop, service: ServiceName, statement: RegExp): Promise<Held> {
  const held = Promise.withResolvers<Held>()
  const traps = shop.instancesOf[service].map((instance) =>
    instance.proxy.before(statement, () => {
      for (const trap of traps) trap[Symbol.dispose]()
      return new Promise((release) => held.resolve({ instance, release }))
    }),
  )
  return await held.promise
}

/**
 * What can happen to an instance. Its statement arrives only in the first step, which leaves a branch without a vote.
 */
const mishaps = {
  async 'is killed'({ instance, release }: Held, fate: Fate): Promise<void> {
    await instance.kill()
    release(fate)
    await sleep(faultMs)
    await instance.start()
  },
  async freezes({ instance, release }: Held, fate: Fate): Promise<void> {
    instance.isInService = false
    instance.process.signal('SIGSTOP')
    if (fate === 'send') release(fate)
    await sleep(faultMs)
    release('send')
    instance.process.signal('SIGCONT')
    instance.isInService = true
  },
}

const ofInstances = (['stock', 'orders'] as const).flatMap((fails) =>
  Object.entries(mishaps).flatMap(([what, happen]): Fault[] => [
    {
      name: `an instance of ${fails} ${what} after its prepare`,
      fails,
      run: async (shop) => happen(await hold(shop, fails, steps.prepare), 'send'),
    },
    {
      name: `an instance of ${fails} ${what} before its commit`,
      fails,
      run: async (shop) => happen(await hold(shop, fails, steps.commit), 'cut'),
    },
  ]),
)

async function crashDatabase(shop: Shop): Promise<void> {
  const { release } = await hold(shop, 'stock', steps.commit)
  await shop.database('stock').server.kill()
  release('cut')
  await sleep(faultMs)
  await shop.database('stock').server.restart()
}

async function hangDatabase(shop: Shop): Promise<void> {
  const { release } = await hold(shop, 'stock', steps.commit)
  const end = sleep<Fate>(faultMs, 'send')
  const traps = shop.instancesOf.stock.map(({ proxy }) => proxy.before(/./s, () => end))
  release(await end)
  for (const trap of traps) trap[Symbol.dispose]()
}

async function hangList(shop: Shop): Promise<void> {
  const { release } = await hold(shop, 'orders', /verdict_in_doubt/)
  release(await sleep<Fate>(faultMs, 'send'))
}

async function deploy(shop: Shop): Promise<void> {
  for (const instance of shop.instances) {
    await instance.drain()
    await instance.start()
  }
}

async function killLeader(shop: Shop): Promise<void> {
  const { member } = await until(() => shop.cluster.leader())
  const { release } = await hold(shop, 'stock', steps.prepare)
  await member.kill()
  release('send')
  await sleep(faultMs)
  member.start()
  await member.ready()
}

async function freezeLeader(shop: Shop): Promise<void> {
  const { member } = await until(() => shop.cluster.leader())
  const { release } = await hold(shop, 'stock', steps.prepare)
  member.freeze()
  release('send')
  await sleep(faultMs)
  member.thaw()
  await member.ready()
}

export const faults: readonly Fault[] = [
  ...(['insert', 'lock', 'function'] as const).map(
    (own): Fault => ({
      name: `the database of stock crashes before a commit, and the caller has used ${own}`,
      fails: 'stock',
      orders: { own },
      run: crashDatabase,
    }),
  ),
  {
    name: 'the database of stock hangs before a commit, and the caller has used with',
    fails: 'stock',
    orders: { own: 'with' },
    run: hangDatabase,
  },
  { name: 'the connection that lists prepared branches hangs', run: hangList },
  { name: 'stock is slow', fails: 'stock', orders: { slowMs: faultMs }, run: () => sleep(faultMs) },
  ...ofInstances,
  { name: 'all instances are replaced, one at a time', run: deploy },
  { name: 'the leader is killed', fails: 'coordinators', run: killLeader },
  { name: 'the leader freezes', fails: 'coordinators', run: freezeLeader },
]
