import stock from '../../services/inventory/stock.json' with { type: 'json' }
import accounts from '../../services/payments/accounts.json' with { type: 'json' }
import { customers, placeOrders } from './customers.ts'
import type { Scene } from './disasters.ts'
import { finalAudit } from './final-audit.ts'
import type { LedgerEntry } from './ledger.ts'
import type { Order } from './order.ts'
import type { Screen } from './screen.ts'

const maxOrders = 20

/**
 * Places further orders without a transaction, and kills the service `orders` as the last one begins. Returns the loss
 * that the audit has found, if any. The shop's data is damaged afterwards.
 */
export async function runWithoutTransactions(scene: Scene, screen: Screen): Promise<string | undefined> {
  const { shop, ledger, signal } = scene
  const orders = repeatOrders(ledger.entries)
  if (orders.length === 0) return undefined
  screen.title(`Without a transaction: the same shop, and ${orders.length} more orders`)
  screen.note('Checkout makes the same calls. If one fails, it neither retries nor refunds.')
  await shop.checkout.terminate()
  await shop.checkout.start({ TRANSACTIONS: 'off' })
  const { committed, refused } = ledger
  // No order begins after this one, so the loss does not depend on how long the service is down.
  const pass = async (position: number): Promise<void> => {
    if (position < orders.length - 1) return
    screen.blank()
    screen.print('Killing the only instance of orders')
    screen.note(`kill -9: orders (pid ${shop.orders.pid}) as the last order begins`)
    await shop.orders.kill()
  }
  await placeOrders(orders, customers, () => shop.checkoutUrl, ledger, signal, { gate: { pass }, hasOwnKeys: true })
  signal.throwIfAborted()
  screen.print(`${ledger.committed - committed} orders succeeded, ${ledger.refused - refused} failed`)

  screen.title('The same audit again (only the checks that fail)')
  const { lines } = await finalAudit(scene)
  screen.audit(lines.filter((line) => !line.includes('✓')))
  return /Lost: (.+?),/.exec(lines.join('\n'))?.[1]
}

/**
 * Copies of committed orders for which enough money and stock are left. The shop has no reason to refuse them, so that
 * any loss is caused by the kill.
 */
export function repeatOrders(entries: readonly LedgerEntry[]): Order[] {
  const centsLeft = new Map<string, number>(Object.entries(accounts))
  const itemsLeft = new Map<string, number>(Object.entries(stock))
  const take = ({ customer, cents, sku, quantity }: Order): boolean => {
    const balance = (centsLeft.get(customer) ?? 0) - cents
    const items = (itemsLeft.get(sku) ?? 0) - quantity
    if (balance < 0 || items < 0) return false
    centsLeft.set(customer, balance)
    itemsLeft.set(sku, items)
    return true
  }
  const committed = entries.filter(({ outcome }) => outcome === 'committed').map(({ order }) => order)
  for (const order of committed) take(order)
  const usedIds = new Set(entries.map(({ order }) => order.orderId))
  return committed
    .filter(take)
    .map((order, position) => ({ ...order, orderId: `extra-order-${position + 1}` }))
    .filter(({ orderId }) => !usedIds.has(orderId))
    .slice(0, maxOrders)
}
