// One crash point for each role. crashes.slow.test.ts has all of them.
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { Ledger } from '../../../infra/demo/ledger.ts'
import { Shop } from '../../../infra/shop/shop.ts'
import { Books } from './books.ts'
import { placeThroughCrash } from './place-through-crash.ts'

let shop: Shop
const ledger = new Ledger()

beforeAll(async () => {
  shop = await Shop.start({ preload: `${import.meta.dirname}/crash-points.ts` })
})
afterAll(() => shop.stop())

test('an order commits if a service is killed after it has prepared', () =>
  placeThroughCrash(
    shop,
    ledger,
    shop.payments,
    { point: 'after PREPARE TRANSACTION', expected: 'committed' },
    { restart: 'afterwards' },
  ))

test('an order leaves nothing if a service is killed before it has prepared', () =>
  placeThroughCrash(shop, ledger, [shop.orders], { point: 'before PREPARE TRANSACTION', expected: 'refused' }))

test('an order is placed once if its caller is killed after it has requested the commit', () =>
  placeThroughCrash(shop, ledger, [shop.checkout], { point: 'after commit', expected: 'committed' }))

test('an order commits if the leader is killed after it has stored the decision', async () => {
  const leader = await vi.waitUntil(() => shop.leader(), 60_000)
  await placeThroughCrash(shop, ledger, [leader.service], { point: 'after flush of a decision', expected: 'committed' })
})

test('the independent audit finds that the stores match the outcomes that customers received', async () => {
  expect(await new Books(shop).audit(ledger)).toMatchObject({ code: 0 })
})
