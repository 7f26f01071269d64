import { once } from 'node:events'
import { startService } from 'verdict'
import type { Log } from 'verdict/telemetry'
import { z } from 'zod'
import { type Order, type Placed, placeOrder, placeOrderWithoutTransaction } from './checkout.ts'
import { serveHttp } from './http.ts'

const environment = z.object({
  PORT: z.coerce.number(),
  INVENTORY_URL: z.url(),
  PAYMENTS_URL: z.url(),
  ORDERS_URL: z.url(),
  LOYALTY_URL: z.url().optional(),
  TRANSACTIONS: z.enum(['on', 'off']).default('on'),
})

export async function serve(log: Log): Promise<void> {
  const { PORT, INVENTORY_URL, PAYMENTS_URL, ORDERS_URL, LOYALTY_URL, TRANSACTIONS } = environment.parse(process.env)
  const urls = {
    inventory: INVENTORY_URL,
    payments: PAYMENTS_URL,
    orders: ORDERS_URL,
    ...(LOYALTY_URL && { loyalty: LOYALTY_URL }),
  }
  const verdict = await startService({ name: 'checkout', calls: urls })
  const place = (key: string, order: Order): Promise<Placed> =>
    TRANSACTIONS === 'on' ? placeOrder(verdict, urls, key, order) : placeOrderWithoutTransaction(urls, key, order)
  const server = serveHttp({ newKey: () => verdict.newId(), placeOrder: place }, log)
  await once(server.listen(PORT, '127.0.0.1'), 'listening')
  log.info({ port: PORT }, 'serving')
}
