// The situations of `npm run lab -- bench overload`, on virtual time.
import { AsyncLocalStorage } from 'node:async_hooks'
import { afterCommit } from '@verdict/client'
import type { ParticipantContract } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { atOnce, capacity, medianMs, resultsOf, Shop, type Visit } from './shop.ts'

function expectUnharmed(bystanders: readonly Visit[]): void {
  expect(resultsOf(bystanders)).toEqual(['ok'])
  expect(medianMs(bystanders)).toBeLessThan(100)
}

const reviews = (shop: Shop, untilMs: number) => shop.arrivals(2, untilMs, () => shop.review())

test.for([2, 5, 10])('at %i times the capacity, the commits go on and the newest are served', async (factor) => {
  const [orders, others] = await Shop.run((shop) =>
    Promise.all([shop.arrivals((factor * capacity) / 2, 30_000, () => shop.order(2_000)), reviews(shop, 30_000)]),
  )
  const served = orders.filter(
    ({ sentMs, tookMs, result }) => result === 'ok' && Math.abs(sentMs + tookMs - 25_000) < 5_000,
  )
  expect(served.length).toBeGreaterThan(0.9 * 5 * capacity)
  expect(medianMs(served)).toBeLessThan(3_000)
  expectUnharmed(others)
})

test('an overloaded route refuses transactions before their callback runs', async () => {
  let wasted = 0
  const orders = await Shop.run((shop) =>
    shop.arrivals(40, 20_000, async () => {
      let hasRun = false
      const visit = await shop.transact(() => {
        hasRun = true
        return shop.insert().then(() => shop.sleep(2_000))
      })
      if (hasRun && visit.sentMs > 12_000 && visit.result === 'overloaded') wasted += 1
      return visit
    }),
  )
  expect(resultsOf(orders, 12_000)).toContain('overloaded')
  expect(wasted).toBe(0)
})

test('a queue that is too long for the budget refuses on arrival, but accepts a longer budget', async () => {
  await Shop.run(async (shop) => {
    const run = (budgetMs: number) => shop.transact(() => shop.sleep(100), { queue: { limit: 1 }, budgetMs })
    const crowd = atOnce(1_300, () => run(10_000))
    await shop.sleep(2_000)
    expect(await run(10_000)).toMatchObject({ result: 'overloaded', tookMs: 0 })
    expect(await run(200_000)).toMatchObject({ result: 'ok' })
    await crowd
  })
})

test('after a pause, customers who leave and try again are served normally within 15 s', async () => {
  const orders = await Shop.run((shop) => {
    shop.stall(2_000, 6_000)
    const order = () => shop.request('/orders', 2_000, () => shop.order(400 + 400 * shop.random()))
    return shop.arrivals((0.7 * capacity) / 0.6, 30_000, () => shop.persist(order))
  })
  expect(resultsOf(orders, 10_000)).toEqual(['ok'])
  expect(medianMs(orders, 21_000)).toBeLessThan(1_000)
})

test.for([4_000, 60_000])('two routes that wait %i ms for a service do not delay a third', async (holdMs) => {
  const [others] = await Shop.run((shop) => {
    const route = (path: string, rate: number) =>
      shop.arrivals(rate, 15_000, () => shop.request(path, 13_000, () => shop.order(holdMs)))
    return Promise.all([reviews(shop, 15_000), route('/orders', 8), route('/gifts', 4)])
  })
  expectUnharmed(others)
})

test.for([false, true])('a flash sale spares other routes, and with the option (%s) other items', async (hasOption) => {
  const [hot, items, others] = await Shop.run((shop) => {
    const order = (key: string) => shop.order(70, key, hasOption ? { queue: { key } } : {})
    return Promise.all([
      shop.arrivals(30, 15_000, () => order('hot')),
      shop.arrivals(3, 15_000, () => order(`item at ${shop.nowMs}`)),
      reviews(shop, 15_000),
    ])
  })
  expect(resultsOf(hot)).toContain('overloaded')
  expectUnharmed(others)
  if (hasOption) expectUnharmed(items)
})

test('a batch beyond the limits of the instance commits within its budget, each in its own context', async () => {
  const storage = new AsyncLocalStorage<number>()
  const visits = await Shop.run((shop) =>
    atOnce(1_600, (n) =>
      storage.run(n, () =>
        shop.transact(() => shop.insert().then(() => expect(storage.getStore()).toBe(n)), { budgetMs: 120_000 }),
      ),
    ),
  )
  expect(resultsOf(visits)).toEqual(['ok'])
})

test('a refusal lets the event loop turn', async () => {
  await Shop.run(async (shop) => {
    shop.stall(0, 20_000)
    const call = () => shop.transact((tx) => shop.take(tx, 1), { budgetMs: 60_000 })
    const waiting = atOnce(capacity, call)
    await shop.sleep(4_000)
    const more = atOnce(32, call)
    await shop.sleep(1_500)
    let hasTurned = false
    void shop.sleep(0).then(() => (hasTurned = true))
    expect(await call()).toMatchObject({ result: 'overloaded', tookMs: 0 })
    expect(hasTurned).toBe(true)
    await Promise.all([waiting, more])
  })
})

describe('the option queue', () => {
  const queue = { key: 'secret', limit: 1 }
  const block = (shop: Shop) => void shop.transact(() => shop.sleep(30_000), { queue, budgetMs: 60_000 })
  const calls = (shop: Shop) => [
    shop.verdict.call<ParticipantContract>('stock')['take']?.({ row: 'a', holdMs: 0 }) as never,
  ]

  test('limits the transactions of one key across routes, in the order of arrival', async () => {
    const visits = await Shop.run((shop) =>
      atOnce(6, (n) =>
        shop.request(`/${n % 2}`, 9_000, () => shop.transact(() => shop.sleep(1_000), { queue: { key: 7, limit: 2 } })),
      ),
    )
    expect(visits.map(({ tookMs }) => Math.round(tookMs / 1_000))).toEqual([1, 1, 2, 2, 3, 3])
  })

  test.for([
    ['two waiters', [60_000, 300, 400]],
    ['the holder', [2_000]],
  ] as const)('keeps the order of a key after a timeout of %s', async ([, budgets]) => {
    const begun: number[] = []
    await Shop.run((shop) =>
      atOnce(12, (n) => {
        const work = () => shop.sleep(begun.push(n) === 1 ? 3_000 : 5)
        const options = { queue, budgetMs: budgets[n] ?? 20_000 - 500 * n }
        return shop.request(`/${n % 2}`, 60_000, () => shop.transact(work, options))
      }),
    )
    expect(begun.slice(-9)).toEqual([3, 4, 5, 6, 7, 8, 9, 10, 11])
  })

  test('without a key, limits each callback of join separately', async () => {
    const visit = await Shop.run((shop) => {
      void shop.verdict.join(() => shop.sleep(5_000), { queue: { limit: 1 } })
      return shop.visit(() => shop.verdict.join(() => shop.insert(), { queue: { limit: 1 } }))
    })
    expectUnharmed([visit])
  })

  test('refuses with status 503, and without the key', async () => {
    await Shop.run(async (shop) => {
      block(shop)
      const error = await shop.verdict.submit(calls(shop), { queue }).catch((thrown) => thrown)
      expect(error).toMatchObject({ status: 503, retryable: true, reason: { code: 'overloaded' } })
      expect(error.message).not.toContain('secret')
    })
  })

  test('never reports a refused transaction with an id as aborted, and replays a committed one', async () => {
    await Shop.run(async (shop) => {
      const { verdict } = shop
      const [id, insert] = [verdict.newId(), () => shop.insert()]
      await verdict.transaction(insert, { id })
      block(shop)
      expect(await verdict.transaction(insert, { id, queue })).toMatchObject({ replayed: true })
      const inDoubt = { code: 'in-doubt', retryable: true, status: 503 }
      await expect(verdict.transaction(insert, { id: verdict.newId(), queue })).rejects.toMatchObject(inDoubt)
      await expect(verdict.submit(calls(shop), { id: verdict.newId(), queue })).rejects.toMatchObject(inDoubt)
      const hold = () => shop.insert().then(() => shop.sleep(15_000))
      void atOnce(capacity, () => shop.transact(hold, { budgetMs: 60_000 }))
      await expect(verdict.transaction(hold, { id: verdict.newId() })).rejects.toMatchObject(inDoubt)
    })
  })

  test('stops waiting when the signal is aborted', async () => {
    const visit = await Shop.run((shop) => {
      block(shop)
      const cancellation = new AbortController()
      void shop.sleep(100).then(() => cancellation.abort())
      return shop.order(1, undefined, { queue, signal: cancellation.signal })
    })
    expect(visit).toMatchObject({ result: 'client-aborted', tookMs: expect.closeTo(100) })
  })

  test('frees the key after an abort, and before afterCommit', async () => {
    const visits: Visit[] = []
    await Shop.run(async (shop) => {
      await shop.transact((tx) => tx.abort(), { queue })
      await shop.transact(() => afterCommit(async () => void visits.push(await shop.review(5, { queue }))), { queue })
    })
    expectUnharmed(visits)
  })

  test.for([{ limit: 0 }, { limit: '4' }, { key: {} }])('rejects %o', async (bad) => {
    expect(await Shop.run((shop) => shop.review(5, { queue: bad as never }))).toMatchObject({ result: 'bad-option' })
  })
})
