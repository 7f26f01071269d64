import { expect } from 'vitest'
import type { Ledger } from '../../../infra/demo/ledger.ts'
import type { Process } from '../../../infra/servers/process.ts'
import type { Shop } from '../../../infra/shop/shop.ts'
import { Books, everyStore } from './books.ts'
import { armCrash, type CrashPoint } from './crash-point.ts'
import { newKey, submitOrder } from './customer.ts'
import { newOrder } from './order.ts'

export interface Crash {
  readonly point: CrashPoint
  /** The outcome that the customer finally receives. */
  readonly expected: 'committed' | 'refused'
}

/**
 * Places one order while a service crashes. Checks that all stores match the customer's outcome, and that nothing is
 * left behind.
 */
export async function placeThroughCrash(
  shop: Shop,
  ledger: Ledger,
  services: readonly Process[],
  { point, expected }: Crash,
  { restart }: { restart: 'at once' | 'afterwards' } = { restart: 'at once' },
): Promise<void> {
  const books = new Books(shop)
  const order = newOrder()
  const before = await books.balance(order.customer)
  const key = await newKey(shop)
  const crash = armCrash(services, point)
  const placing = submitOrder(shop, key, order)
  const victim = await crash.victim()
  if (restart === 'at once') await victim.start()
  const { outcome } = await placing
  ledger.record({ order, outcome }, 0)
  await books.closed()
  if (restart === 'afterwards') await victim.start()
  expect(outcome).toBe(expected)
  expect(await books.storesWith(order.orderId)).toEqual(expected === 'committed' ? everyStore : [])
  expect(await books.balance(order.customer)).toBe(before - (expected === 'committed' ? order.cents : 0))
}
