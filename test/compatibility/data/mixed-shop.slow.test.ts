/**
 * The README's order in every combination of this version and the previous release, while the servers are upgraded one
 * by one.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import pg from 'pg'
import { describe, expect, test } from 'vitest'
import { whyNoNatsServer } from '../../../infra/servers/nats.ts'
import { MixedShop, type Version, versions } from './mixed-shop.ts'
import { hasCommit, previousCommit, previousVersion } from './released-sources.ts'

/** A message that one version waits for, and the other never sends, delays every order by at least this time. */
const fallbackMs = 100
const ordersPerRound = 10
const maxRounds = 50
const shortPathHops = 5
/** Much longer than a client relies on the leader's last reply. */
const idleMs = 3_000

/**
 * Places orders, and checks that each is visible in both databases when it returns. Returns the time of the fastest
 * one.
 */
async function placeOrders(shop: MixedShop, orders: Version, stock: Version): Promise<number> {
  await using end = new AsyncDisposableStack()
  const pools = [shop.database('orders'), shop.database(`stock-${stock}`)].map(({ url }) =>
    end.adopt(new pg.Pool({ connectionString: url }), (pool) => pool.end()),
  )
  const times: number[] = []
  while (times.length < ordersPerRound) {
    const { id, receipt } = await shop.order(orders, stock)
    // On a stalled machine, a transaction may return before it is applied, and says so.
    if (!receipt.applied) continue
    const found = await Promise.all(pools.map((pool) => pool.query('select from book where id = $1', [id])))
    expect(found.map(({ rowCount }) => rowCount)).toEqual([1, 1])
    times.push(receipt.cost?.totalMs ?? Number.POSITIVE_INFINITY)
  }
  return Math.min(...times)
}

/** A round that a busy machine has slowed down is repeated, but a failed order fails the test at once. */
async function expectPromptOrders(shop: MixedShop): Promise<void> {
  const { services, cluster } = shop
  const logs = (): (readonly string[])[] => [
    ...services.map(({ lines }) => lines),
    ...cluster.members.map((one) => one.complaints),
  ]
  const before = logs().map(({ length }) => length)
  for (const orders of versions) {
    for (const stock of versions) {
      let fastestMs = Number.POSITIVE_INFINITY
      for (let round = 0; round < maxRounds && fastestMs >= fallbackMs; round += 1)
        fastestMs = await placeOrders(shop, orders, stock)
      expect(fastestMs, `${orders} orders, ${stock} stock`).toBeLessThan(fallbackMs)
    }
  }
  const logged = logs().flatMap((lines, nth) => lines.slice(before[nth]))
  expect(logged).toEqual([])
}

/** Waits until the new services use the short path for an order that follows a pause. */
async function untilShortPath(shop: MixedShop, pauseMs = 500): Promise<void> {
  let hops: number | undefined
  for (let round = 0; round < maxRounds && hops !== shortPathHops; round += 1) {
    await sleep(pauseMs)
    hops = (await shop.order('new', 'new')).receipt.cost?.hops
  }
  expect(hops).toBe(shortPathHops)
}

const cannotRun = whyNoNatsServer() !== undefined || !hasCommit(previousCommit)

describe.skipIf(cannotRun)(`beside release ${previousVersion}`, () => {
  test('every mix of services and servers commits, without a warning or a delay', { timeout: 600_000 }, async () => {
    await using end = new AsyncDisposableStack()
    const shop = await MixedShop.create(previousCommit, end)
    await shop.cluster.start(shop.serverOf('old'))
    await Promise.all(versions.flatMap((version) => [shop.startOrders(version), shop.startStock(version)]))
    await expectPromptOrders(shop)
    await untilShortPath(shop)
    await expectPromptOrders(shop)

    for (const server of shop.cluster.members) {
      expect(await server.stop()).toBe(0)
      server.start(shop.serverOf('new'))
      await shop.cluster.ready()
      await untilShortPath(shop)
      await expectPromptOrders(shop)
    }
    await untilShortPath(shop, idleMs)
  })
})
