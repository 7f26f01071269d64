// Busy programs recover from a stall without the client's queue. The queue must not keep them overloaded.
import { expect, test } from 'vitest'
import { atOnce, type Program, resultsOf, Shop } from './shop.ts'

const long = { budgetMs: 60_000 }
const almostFull = (shop: Shop) => atOnce(390, (n) => shop.sleep(129.2 * n).then(() => shop.order(2_000)))

test.for<readonly [string, number, number, Program]>([
  ['workers on one row', 5, 16, (shop) => [shop.workers(38, 22_000, () => shop.order(60, 'hot'))]],
  ['workers', 5, 14, (shop) => [shop.workers(52, 22_000, () => shop.order(700 + 400 * shop.random()))]],
  ['workers', 14, 26, (shop) => [shop.workers(45, 38_000, () => shop.order(900))]],
  [
    'workers that call first',
    5,
    14,
    (shop) => [shop.workers(45, 20_000, () => shop.transact((tx) => shop.take(tx, 900).then(() => shop.insert())))],
  ],
  [
    'workers behind HTTP with a timeout',
    5,
    22,
    (shop) => [
      shop.workers(45, 32_000, () => shop.request('/orders', 6_000, () => shop.order(700 + 400 * shop.random()))),
    ],
  ],
  ['workers that retry', 5, 0, (shop) => [shop.workers(45, 12_000, () => shop.persist(() => shop.order(900)))]],
  [
    'a burst with retry',
    4,
    0,
    (shop) => [atOnce(150, () => shop.order(900, undefined, { ...long, retry: 'retryable' }))],
  ],
  [
    '98 % of the capacity, and reviews',
    5,
    30,
    (shop) => [almostFull(shop), shop.arrivals(1, 50_000, () => shop.review())],
  ],
])('%s: after a stall of %i s, all commit from second %i', async ([, stallS, fromS, program]) => {
  const visits = await Shop.run((shop) => {
    shop.stall(2_000, 2_000 + 1_000 * stallS)
    return Promise.all(program(shop))
  })
  expect(resultsOf(visits.flat(), 1_000 * fromS)).toEqual(['ok'])
})
