import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { placeOrders } from '../../../infra/demo/customers.ts'
import { Ledger } from '../../../infra/demo/ledger.ts'
import type { Order } from '../../../infra/demo/order.ts'
import { query } from '../../../infra/servers/query.ts'
import { until } from '../../../infra/servers/until.ts'
import type { Shop } from '../../../infra/shop/shop.ts'
import { Books, everyStore } from './books.ts'
import { armCrash } from './crash-point.ts'
import { newKey, type OrderReply, submitOrder } from './customer.ts'
import { newOrder, newOrders, penniless, soldOut } from './order.ts'
import { shops } from './parts-shop/start.ts'

const inFlight = 8
// Orders: after the first quarter, enough are left for some to be in flight at the fault and for others to begin after
// it.
const load = 32

let shop: Shop
let books: Books
let ledger: Ledger
let over: AbortController

async function placeOnce(order: Order): Promise<OrderReply> {
  return submitOrder(shop, await newKey(shop), order)
}

/** Places many orders and, once a quarter of them is decided, lets something happen; returns when all are decided. */
async function placeManyWhile(strike: () => Promise<void>): Promise<void> {
  const orders = newOrders(load)
  const decided = ledger.entries.length
  const placing = placeOrders(orders, inFlight, () => shop.checkoutUrl, ledger, over.signal)
  await until(() => ledger.entries.length > decided + load / 4)
  const struckAt = ledger.entries.length
  await strike()
  expect(struckAt).toBeLessThan(decided + load) // else nothing was under way
  await placing
  await expectBalance()
}

/**
 * Checks that nothing stays prepared, open or unsettled, and that the audit agrees with the outcomes that customers
 * received.
 */
async function expectBalance(): Promise<void> {
  await books.closed()
  expect(await books.audit(ledger)).toMatchObject({ code: 0 })
}

describe.each(shops)('with $api', ({ api, start }) => {
  beforeAll(async () => {
    ledger = new Ledger()
    over = new AbortController()
    shop = await start({ preload: `${import.meta.dirname}/crash-points.ts` })
    books = new Books(shop)
  })
  afterAll(async () => {
    over.abort()
    await shop.stop()
  })

  describe('an order', () => {
    test('is in all three stores and is charged once if it was reported as committed', async () => {
      const order = newOrder()
      const before = await books.balance(order.customer)
      const reply = await placeOnce(order)
      ledger.record({ order, outcome: reply.outcome }, 0)
      await books.closed()
      expect(reply).toMatchObject({ outcome: 'committed', replayed: false })
      expect(await books.storesWith(order.orderId)).toEqual(everyStore)
      expect(await books.balance(order.customer)).toBe(before - order.cents)
      expect(await books.audit(ledger)).toMatchObject({ code: 0 })
    })

    test.each([
      { participant: 'inventory', code: 'out-of-stock', order: newOrder({ sku: soldOut }) },
      { participant: 'payments', code: 'insufficient-funds', order: newOrder({ customer: penniless }) },
    ])('is in no store when $participant refuses it: $code', async ({ participant, code, order }) => {
      const reply = await placeOnce(order)
      ledger.record({ order, outcome: reply.outcome }, 0)
      expect(reply).toMatchObject({ outcome: 'refused', participant, code, tryAgain: 'no' })
      expect(await books.storesWith(order.orderId)).toEqual([])
      await expectBalance()
    })

    test('is in no other store if orders refuses it as a duplicate', async () => {
      const order = newOrder()
      const before = await books.balance(order.customer)
      const written = [order.orderId, order.customer, order.sku, order.quantity, order.cents]
      await query(shop.ordersDatabase, 'insert into placed_order values ($1, $2, $3, $4, $5)', written)
      const reply = await placeOnce(order)
      await books.closed()
      expect(reply).toMatchObject({ outcome: 'refused', participant: 'orders', tryAgain: 'no' })
      expect(await books.storesWith(order.orderId)).toEqual(['orders'])
      expect(await books.balance(order.customer)).toBe(before)
      await query(shop.ordersDatabase, 'delete from placed_order where id = $1', [order.orderId])
      await expectBalance()
    })

    test('is not placed again if it is repeated with the same key', async () => {
      const order = newOrder()
      const before = await books.balance(order.customer)
      const key = await newKey(shop)
      const first = await submitOrder(shop, key, order)
      ledger.record({ order, outcome: first.outcome }, 0)
      expect(await submitOrder(shop, key, order)).toMatchObject({ outcome: 'committed', id: key, replayed: true })
      await expectBalance()
      expect(await books.balance(order.customer)).toBe(before - order.cents)
    })

    test('is placed once if it is sent twice concurrently with one key, and both requests get that outcome', async () => {
      const order = newOrder()
      const before = await books.balance(order.customer)
      const key = await newKey(shop)
      const reply = await Promise.all([submitOrder(shop, key, order), submitOrder(shop, key, order)])
      ledger.record({ order, outcome: 'committed' }, 0)
      for (const { outcome, id } of reply) expect({ outcome, id }).toEqual({ outcome: 'committed', id: key })
      await expectBalance()
      expect(await books.balance(order.customer)).toBe(before - order.cents)
    })
  })

  describe('under load', () => {
    test('the leader is killed: another leads in a higher term, and nothing is lost', async () => {
      await placeManyWhile(async () => {
        const before = await until(() => shop.leader())
        await before.service.kill()
        const after = await until(async () => {
          const leader = await shop.leader()
          return leader !== undefined && leader.term > before.term ? leader : undefined
        })
        expect(after.service.name).not.toBe(before.service.name)
        await before.service.start()
      })
    })

    // With `verdict server`, the previous test has killed a NATS server together with the leader.
    if (api === 'connect')
      test('NATS is killed and comes back', async ({ skip }) => {
        skip(!shop.nats.owned, 'NATS_URL names a server that is not ours to kill')
        await placeManyWhile(async () => {
          await shop.nats.kill()
          await shop.nats.restart()
        })
      })

    test('the PostgreSQL server of payments crashes and comes back', async () => {
      await placeManyWhile(() => shop.paymentsDatabase.restart())
    })

    test('an instance of payments is killed while it holds prepared branches: the other one finishes them', async () => {
      const [instance] = shop.payments
      const crash = armCrash([instance], 'after vote')
      await placeManyWhile(async () => {
        expect(await crash.victim()).toBe(instance)
      })
      expect(instance.isRunning).toBe(false)
      await instance.start()
    })
  })

  test('a participant that is down when its transaction is decided finishes it later, without any client', async () => {
    const order = newOrder()
    const crash = armCrash([shop.orders], 'after vote')
    const placing = placeOnce(order)
    await crash.victim()
    const reply = await placing
    ledger.record({ order, outcome: reply.outcome }, 0)
    expect(reply.outcome).toBe('committed')
    await shop.checkout.kill()
    expect((await books.prepared()).orders).toHaveLength(1)
    expect(await books.storesWith(order.orderId)).not.toContain('orders')
    await shop.orders.start()
    await expectBalance()
    expect(await books.storesWith(order.orderId)).toEqual(everyStore)
    await shop.checkout.start()
  })

  describe('the independent audit', () => {
    test.each([
      { what: 'another price', text: 'update placed_order set cents = cents + 1 where id = $1' },
      { what: 'no row', text: 'delete from placed_order where id = $1' },
    ])('reports an order for which one store has $what', async ({ text }) => {
      const order = newOrder()
      const { outcome } = await placeOnce(order)
      ledger.record({ order, outcome }, 0)
      await expectBalance()
      await query(shop.ordersDatabase, text, [order.orderId])
      const audit = await books.auditAsProgram(ledger)
      expect(audit.code).toBe(1)
      expect(audit.text).toContain(order.orderId)
      const { orderId, customer, sku, quantity, cents } = order
      await query(shop.ordersDatabase, 'delete from placed_order where id = $1', [orderId])
      await query(shop.ordersDatabase, 'insert into placed_order values ($1, $2, $3, $4, $5)', [
        orderId,
        customer,
        sku,
        quantity,
        cents,
      ])
      await expectBalance()
    })
  })
})
