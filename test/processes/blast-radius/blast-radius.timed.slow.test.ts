// One fault at a time, beside a light load. No fault may abort a transaction that does not need the part that failed.
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { canRunServers } from '../../../infra/servers/cluster.ts'
import { patienceMs, until } from '../../../infra/servers/until.ts'
import { type Fault, faults } from './faults.ts'
import { type EndedOrder, type OrderKind, Shop } from './shop.ts'

/** How often an order of each kind begins, whatever has become of the earlier ones. */
const everyMs = 500

const toStock: OrderKind = { at: 'orders', to: 'stock' }
const otherKinds: readonly OrderKind[] = [
  { at: 'orders' },
  { at: 'stock' },
  { at: 'ledger', defers: true },
  { at: 'orders', to: 'ledger' },
]

function needs({ at, to }: OrderKind, part: Fault['fails']): boolean {
  return part === 'coordinators' ? to !== undefined : part !== undefined && [at, to].includes(part)
}

async function loadDuring(shop: Shop, fault: Fault): Promise<EndedOrder[]> {
  const kinds = [...otherKinds, { ...toStock, ...fault.orders }]
  const placed: Promise<EndedOrder>[] = []
  const timer = setInterval(() => placed.push(...kinds.map((kind) => shop.place(kind))), everyMs)
  try {
    await fault.run(shop)
    // Recovery must not abort them either.
    await until(async () => (await shop.place(toStock)).outcome === 'committed', patienceMs)
  } finally {
    clearInterval(timer)
  }
  return await Promise.all(placed)
}

describe.skipIf(!canRunServers())('unrelated transactions commit', { timeout: 300_000 }, () => {
  const end = new AsyncDisposableStack()
  let shop: Shop
  beforeAll(async () => {
    shop = await Shop.start(end)
  }, 300_000)
  afterAll(() => end.disposeAsync())

  beforeEach(async () => {
    for (const kind of [toStock, ...otherKinds])
      for (const instance of shop.instancesOf[kind.at])
        await until(async () => (await shop.place(kind, instance)).outcome === 'committed', patienceMs)
  }, 300_000)

  test.for(faults.map((fault) => [fault.name, fault] as const))('while %s', async ([, fault]) => {
    const unrelated = (await loadDuring(shop, fault)).filter((order) => !needs(order, fault.fails))
    expect(unrelated).not.toEqual([])
    expect(unrelated.filter(({ outcome }) => outcome !== 'committed')).toEqual([])
    await expect.poll(() => shop.audit(), { timeout: patienceMs }).toEqual([])
  })
})
