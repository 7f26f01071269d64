import { once } from 'node:events'
import type { Client } from 'pg'
import { connect, logEvents, type Verdict } from 'verdict'
import type { Log } from 'verdict/telemetry'
import { describeFailure, type Order, type Placed } from '../../../../services/checkout/src/checkout.ts'
import { serveHttp } from '../../../../services/checkout/src/http.ts'
import stock from '../../../../services/inventory/stock.json' with { type: 'json' }
import type { Inventory } from '../../../../services/inventory/test/participant.ts'
import { migrate as migrateOrders } from '../../../../services/orders/src/orders.ts'
import type { Orders } from '../../../../services/orders/test/participant.ts'
import { migrate as migratePayments } from '../../../../services/payments/src/payments.ts'
import type { Payments } from '../../../../services/payments/test/participant.ts'

const { DATABASE_URL = '', DATA_FOLDER = '', PORT } = process.env

/** Starts one service. Each loads only its own database driver, because the tests restart them many times. */
export async function serve(name: string, log: Log): Promise<AsyncDisposable> {
  const options = { onEvent: logEvents(log) }
  switch (name) {
    case 'checkout':
      return await serveCheckout(log)
    case 'inventory': {
      const { defineInventory } = await import('../../../../services/inventory/test/participant.ts')
      return await defineInventory(DATA_FOLDER, stock).serve(options)
    }
    case 'orders': {
      const { defineOrders } = await import('../../../../services/orders/test/participant.ts')
      await withDatabase(migrateOrders)
      return await defineOrders(DATABASE_URL).serve(options)
    }
    case 'payments': {
      const { definePayments } = await import('../../../../services/payments/test/participant.ts')
      await withDatabase(migratePayments)
      return await definePayments(DATABASE_URL).serve(options)
    }
    default:
      throw new Error(`This shop has no service ${name}.`)
  }
}

async function withDatabase(work: (client: Client) => Promise<void>): Promise<void> {
  const { default: pg } = await import('pg')
  const client = new pg.Client(DATABASE_URL)
  await client.connect()
  try {
    await work(client)
  } finally {
    await client.end()
  }
}

async function serveCheckout(log: Log): Promise<AsyncDisposable> {
  const running = new AsyncDisposableStack()
  const verdict = running.use(await connect({ owner: 'checkout' }))
  const server = serveHttp(
    { newKey: () => verdict.newId(), placeOrder: (key, order) => placeOrder(verdict, key, order) },
    log,
  )
  await once(running.use(server).listen(Number(PORT), '127.0.0.1'), 'listening')
  return running
}

async function placeOrder(verdict: Verdict, id: string, order: Order): Promise<Placed> {
  const { orderId, customer, sku, quantity, cents } = order
  try {
    const { replayed } = await verdict.transaction(
      async (tx) => {
        await tx.on<Inventory>('inventory').reserve({ orderId, sku, quantity })
        await tx.on<Payments>('payments').charge({ orderId, account: customer, cents })
        await tx.on<Orders>('orders').place(order)
      },
      { id },
    )
    return { outcome: 'committed', id, replayed }
  } catch (error) {
    return describeFailure(id, error)
  }
}
