import type { Transaction } from '@verdict/client'
import { describe, expect, test } from 'vitest'
import { Recorded } from '../processes/telemetry/recorded.ts'
import { capacity, Shop } from './overload/shop.ts'

const order = (shop: Shop) => (tx: Transaction) => shop.insert().then(() => shop.take(tx, 1))

function delayCommits(shop: Shop, service: string, delayMs: number): void {
  shop.beforeFinish = (name) => (name === service ? shop.sleep(delayMs) : undefined)
}

/** Returns `applied`, and the duration in whole seconds. */
async function timed(shop: Shop, running: Promise<{ receipt: { applied: boolean } }>): Promise<[boolean, number]> {
  const beganAtMs = shop.nowMs
  const { receipt } = await running
  return [receipt.applied, Math.floor((shop.nowMs - beganAtMs) / 1_000)]
}

describe('the default wait', () => {
  test.for([
    ['continues while the own process is committing', 'orders', 2_000, {}, [true, 2]],
    ['ends after 5 s', 'orders', 8_000, {}, [false, 5]],
    ['ends with the budget', 'orders', 8_000, { budgetMs: 1_500 }, [false, 1]],
    ['is short for another process', 'stock', 2_000, {}, [false, 0]],
  ] as const)('%s', ([, service, delayMs, options, expected]) =>
    Shop.run(async (shop) => {
      delayCommits(shop, service, delayMs)
      expect(await timed(shop, shop.verdict.transaction(order(shop), options))).toEqual(expected)
    }),
  )

  test('continues for a called participant of the own process', () =>
    Shop.run(async (shop) => {
      const gateway = await shop.connect('gateway')
      delayCommits(shop, 'orders', 2_000)
      const running = gateway.transaction((tx) => Promise.all([shop.take(tx, 1), shop.take(tx, 1, 'row', 'orders')]))
      expect(await timed(shop, running)).toEqual([true, 2])
    }))

  test('is short if the own database is down', () =>
    Shop.run(async (shop) => {
      shop.beforeFinish = () => Promise.reject(new Error('connect ECONNREFUSED'))
      expect(await timed(shop, shop.verdict.transaction(order(shop)))).toEqual([false, 0])
    }))

  test('ends with the signal', () =>
    Shop.run(async (shop) => {
      const stop = new AbortController()
      delayCommits(shop, 'orders', 4_000)
      void shop.sleep(1_500).then(() => stop.abort())
      expect(await timed(shop, shop.verdict.transaction(order(shop), { signal: stop.signal }))).toEqual([false, 1])
    }))
})

describe.for(['key', 'id'])('a replay by %s', (kind) => {
  test.for([
    ['returns at once with decided', 'decided', 'stock', 300, [false, 0]],
    ['waits until the commit is visible', 'visible', 'stock', 150, [true, 0]],
    ['waits only briefly by default', 'visible', 'stock', 4_200, [false, 0]],
    ['waits for a commit in the own process', 'visible', 'orders', 2_200, [true, 2]],
    ['waits until the commit is applied', 'applied', 'stock', 4_200, [true, 4]],
  ] as const)('%s', ([, wait, service, delayMs, expected]) =>
    Shop.run(async (shop) => {
      const key: object = kind === 'id' ? { id: shop.verdict.newId() } : { idempotencyKey: 1 }
      delayCommits(shop, service, delayMs)
      await shop.verdict.transaction(order(shop), { ...key, wait: 'decided' })
      const replay = shop.verdict.transaction(() => expect.unreachable(), { ...key, wait })
      expect(await timed(shop, replay)).toEqual(expected)
    }),
  )
})

test('a replay of a one-phase commit is applied, and returns even if the group is silent', () =>
  Shop.run(async (shop) => {
    const run = (wait: 'visible' | 'applied') => shop.verdict.transaction(() => 1, { idempotencyKey: 1, wait })
    await run('visible')
    expect(await timed(shop, run('visible'))).toEqual([true, 0])
    for (const replica of shop.group.replicas) replica.pause()
    expect(await timed(shop, run('visible'))).toEqual([false, 0])
    expect(await timed(shop, run('applied'))).toEqual([false, 3])
  }))

test('commits and replays that return unapplied are counted, unless the caller has asked for that', async () => {
  using recorded = new Recorded()
  await Shop.run(
    async (shop) => {
      await shop.order(1)
      delayCommits(shop, 'stock', 5_000)
      await shop.order(1, undefined, { wait: 'decided' })
      for (const wait of ['visible', 'visible', 'decided'] as const)
        await shop.verdict.transaction(order(shop), { idempotencyKey: 1, wait })
    },
    capacity,
    (simulation) => recorded.follow(simulation),
  )
  expect(await recorded.points('verdict.client.unapplied')).toMatchObject([{ value: 2 }])
})
