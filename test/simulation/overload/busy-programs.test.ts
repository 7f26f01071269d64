// Programs that look like overload, but succeed without the client's queue. The queue must not refuse them.
import { expect, test } from 'vitest'
import { atOnce, capacity, type Program, resultsOf, Shop, type Visit } from './shop.ts'

/** Returns a function that resolves once it has been called this many times. */
function barrier(count: number): () => Promise<void> {
  const all = Promise.withResolvers<void>()
  let arrived = 0
  return () => {
    if (++arrived === count) all.resolve()
    return all.promise
  }
}

const long = { budgetMs: 60_000 }
const tightBurst = (shop: Shop) => atOnce(100, () => shop.order(1_080))

test.for<readonly [string, Program]>([
  ['a burst that needs 7 s', (shop) => [atOnce(250, () => shop.order(420))]],
  ['a burst with a long budget', (shop) => [atOnce(100, () => shop.order(2_000, undefined, long))]],
  ['a tight burst beside quick reviews', (shop) => [tightBurst(shop), shop.arrivals(3, 7_000, () => shop.review())]],
  ['a tight burst before a long batch', (shop) => [tightBurst(shop), atOnce(100, () => shop.review(1_000, long))]],
  ['a burst for one row', (shop) => [atOnce(100, () => shop.order(40, 'hot'))]],
  ['callbacks that wait for each other', (shop, meet = barrier(3_000)) => [atOnce(3_000, () => shop.transact(meet))]],
  [
    'branches that wait for each other, after a review',
    (shop, meet = barrier(capacity)) => [
      shop.review(),
      atOnce(capacity, () => shop.transact(() => shop.insert().then(meet))),
    ],
  ],
  [
    'slow callbacks without a branch, behind the same callback with branches',
    (shop) => [
      atOnce(500, (n) =>
        shop.transact(() => (n < 60 ? shop.insert().then(() => shop.sleep(1_500)) : shop.sleep(9_500))),
      ),
    ],
  ],
  [
    'callbacks that use the database only after a slow step',
    (shop) => [atOnce(200, () => shop.transact(() => shop.sleep(8_000).then(() => shop.insert())))],
  ],
])('all commit: %s', async ([, program]) => {
  expect(resultsOf((await Shop.run((shop) => Promise.all(program(shop)))).flat())).toEqual(['ok'])
})

test.for<readonly [string, (shop: Shop) => Promise<Visit[]>]>([
  [
    'a query beside a slow call',
    (shop) => atOnce(100, () => shop.transact((tx) => Promise.all([shop.insert(), shop.take(tx, 2_000)]))),
  ],
  [
    'a burst of slow calls after one timeout',
    async (shop) => {
      const call = (budgetMs: number) => shop.transact((tx) => shop.take(tx, 5_000), { budgetMs })
      await Promise.race([call(200), call(10_000)])
      return await atOnce(80, () => call(10_000))
    },
  ],
])('all commit if the called service has a large capacity: %s', async ([, program]) => {
  expect(resultsOf(await Shop.run(program, 256))).toEqual(['ok'])
})

test('transactions that share a wrapper with those of a full database commit if they do not need it', async () => {
  await Shop.run(async (shop) => {
    const wrapped: Shop['transact'] = (work, options) => shop.transact((tx) => work(tx), options)
    const others = () => Promise.all([wrapped((tx) => shop.take(tx, 5)), wrapped(() => 'cached')])
    const hold = () => shop.insert().then(() => shop.sleep(15_000))
    await others()
    const holders = atOnce(capacity + 4, () => wrapped(hold, long))
    expect(await wrapped(hold, { budgetMs: 500 })).toMatchObject({ result: 'overloaded' })
    expect(resultsOf([...(await others()), ...(await holders)])).toEqual(['ok'])
  })
})

test('transactions that do not need a full database pass a crowd that has their wrapper', async () => {
  await Shop.run(async (shop) => {
    const wrapped: Shop['transact'] = (work, options) => shop.transact((tx) => work(tx), options)
    const others = () => Promise.all([wrapped((tx) => shop.take(tx, 5)), wrapped(() => 'cached')])
    await others()
    const holders = atOnce(capacity + 4, () => wrapped(() => shop.insert().then(() => shop.sleep(15_000)), long))
    const crowd = atOnce(1_050, () => wrapped(() => shop.insert(), long))
    await shop.sleep(1_000)
    expect(resultsOf([...(await others()), ...(await holders), ...(await crowd)])).toEqual(['ok'])
  })
})

test('a webhook commits on a busy route although its sender has left', async () => {
  await Shop.run(async (shop) => {
    const work = () => shop.transact(() => shop.insert().then(() => shop.sleep(1_000)))
    const workers = shop.workers(48, 11_000, () => shop.request('/hook', 20_000, work))
    const webhook = Promise.withResolvers<Visit>()
    await shop.request('/hook', 500, () => {
      webhook.resolve(work())
      return webhook.promise
    })
    expect(resultsOf([await webhook.promise, ...(await workers)])).toEqual(['ok'])
  })
})
