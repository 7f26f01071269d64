import { once } from 'node:events'
import { startService } from 'verdict'
import { lmdb } from 'verdict/lmdb'
import type { Log } from 'verdict/telemetry'
import { z } from 'zod'
import { type Order, type Placed, placeOrder, placeOrderWithId, placeOrderWithoutTransaction } from './checkout.ts'
import { serveHttp } from './http.ts'

const environment = z.object({
  PORT: z.coerce.number(),
  INVENTORY_URL: z.url(),
  PAYMENTS_URL: z.url(),
  ORDERS_URL: z.url(),
  LOYALTY_URL: z.url().optional(),
  /** Where the keys that customers choose are stored. Without it, they must get their keys from `POST /keys`. */
  DATA_FOLDER: z.string().optional(),
  TRANSACTIONS: z.enum(['on', 'off']).default('on'),
})

export async function serve(log: Log): Promise<void> {
  const { PORT, INVENTORY_URL, PAYMENTS_URL, ORDERS_URL, LOYALTY_URL, DATA_FOLDER, TRANSACTIONS } = environment.parse(
    process.env,
  )
  const urls = {
    inventory: INVENTORY_URL,
    payments: PAYMENTS_URL,
    orders: ORDERS_URL,
    ...(LOYALTY_URL && { loyalty: LOYALTY_URL }),
  }
  const service = { name: 'checkout', calls: urls }
  const verdict = DATA_FOLDER
    ? await startService({ ...service, database: lmdb({ path: DATA_FOLDER }) })
    : await startService(service)
  const handler =
    (place: typeof placeOrder) =>
    (key: string, order: Order): Promise<Placed> =>
      TRANSACTIONS === 'on' ? place(verdict, urls, key, order) : placeOrderWithoutTransaction(urls, key, order)
  const server = serveHttp(
    {
      newKey: () => verdict.newId(),
      placeOrder: handler(placeOrderWithId),
      ...(DATA_FOLDER && { placeWithOwnKey: handler(placeOrder) }),
    },
    log,
  )
  await once(server.listen(PORT, '127.0.0.1'), 'listening')
  log.info({ port: PORT }, 'serving')
}
