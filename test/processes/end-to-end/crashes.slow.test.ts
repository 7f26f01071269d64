import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { Ledger } from '../../../infra/demo/ledger.ts'
import type { Shop } from '../../../infra/shop/shop.ts'
import { Books } from './books.ts'
import { shops } from './parts-shop/start.ts'
import { type Crash, placeThroughCrash } from './place-through-crash.ts'

/** Crash points of a replica. The customer retries, so an undecided order is requested again. */
const ofTheLeader: readonly Crash[] = [
  { point: 'after prepare', expected: 'committed' },
  { point: 'before flush of a decision', expected: 'committed' },
  { point: 'after flush of a decision', expected: 'committed' },
  { point: 'before decided', expected: 'committed' },
  { point: 'after decided', expected: 'committed' },
  { point: 'before outcome', expected: 'committed' },
  { point: 'after outcome', expected: 'committed' },
]

/** From the side of a participant with a PostgreSQL server. What was not prepared dies with its process. */
const ofPostgres: readonly Crash[] = [
  { point: 'before PREPARE TRANSACTION', expected: 'refused' },
  { point: 'after PREPARE TRANSACTION', expected: 'committed' },
  { point: 'before vote', expected: 'committed' },
  { point: 'after vote', expected: 'committed' },
  { point: 'before COMMIT PREPARED', expected: 'committed' },
  { point: 'after COMMIT PREPARED', expected: 'committed' },
  { point: 'before ack', expected: 'committed' },
  { point: 'after ack', expected: 'committed' },
]

const ofLmdb: readonly Crash[] = [
  { point: 'before flush of a prepared branch', expected: 'refused' },
  { point: 'after flush of a prepared branch', expected: 'committed' },
  { point: 'after vote', expected: 'committed' },
  { point: 'before flush of an ended branch', expected: 'committed' },
  { point: 'after flush of an ended branch', expected: 'committed' },
]

const ofTheCustomersSide: readonly Crash[] = [
  { point: 'before commit', expected: 'committed' },
  { point: 'after commit', expected: 'committed' },
]

let shop: Shop
let books: Books
let ledger: Ledger

describe.each(shops)('with $api', ({ api, start }) => {
  beforeAll(async () => {
    shop = await start({ preload: `${import.meta.dirname}/crash-points.ts` })
    books = new Books(shop)
    ledger = new Ledger()
  })
  afterAll(() => shop.stop())

  describe('kill -9 of the leading coordinator', () => {
    // A client of startService asks for the votes itself, so its leader usually sends no `prepare`.
    const crashes = ofTheLeader.filter(({ point }) => api === 'connect' || point !== 'after prepare')

    test.each(crashes)('$point: $expected', async (crash) => {
      const leader = await shop.leader()
      if (leader === undefined) throw new Error('There is no leader.')
      await placeThroughCrash(shop, ledger, [leader.service], crash)
    })
  })

  describe('kill -9 of payments, whose other instance lives on', () => {
    test.each(ofPostgres)('$point: $expected', (crash) =>
      placeThroughCrash(shop, ledger, shop.payments, crash, { restart: 'afterwards' }),
    )
  })

  test('the last instance of payments finishes its prepared branch after kill -9 and a restart', async () => {
    const [last, other] = shop.payments
    await other.kill()
    await placeThroughCrash(shop, ledger, [last], { point: 'after vote', expected: 'committed' })
    await other.start()
  })

  describe('kill -9 of the only instance of orders', () => {
    test.each(ofPostgres)('$point: $expected', (crash) => placeThroughCrash(shop, ledger, [shop.orders], crash))
  })

  describe('kill -9 of inventory', () => {
    test.each(ofLmdb)('$point: $expected', (crash) => placeThroughCrash(shop, ledger, [shop.inventory], crash))
  })

  describe('kill -9 of checkout', () => {
    test.each(ofTheCustomersSide)('$point: a retry with the same key places the order once', (crash) =>
      placeThroughCrash(shop, ledger, [shop.checkout], crash),
    )
  })

  test('after all crashes the independent audit finds that the stores match the outcomes that customers received', async () => {
    expect(await books.audit(ledger)).toMatchObject({ code: 0 })
  })
})
