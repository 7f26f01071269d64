// Stores each order in PostgreSQL and its invoice in MariaDB, and shows that both commit or neither does.
import type { RowDataPacket } from 'mysql2/promise'
import { isTransactionAborted, startService } from 'verdict'
import { billing, shop } from './databases.ts'

const billingService = await startService({ name: 'billing', database: billing })
const verdict = await startService({ name: 'shop', database: shop })

async function order(id: number, cents: number) {
  try {
    await verdict.transaction(async () => {
      await shop.query('insert into orders values ($1, $2)', [id, 'mug'])
      await billing.query('insert into invoices values (?, ?)', [id, cents])
    })
    console.log('  Committed.')
  } catch (error) {
    if (!isTransactionAborted(error)) throw error
    console.log(`  Aborted by ${error.reason.participant}: ${error.reason.message}`)
  }
  const orders = await shop.query('select id from orders')
  const [invoices] = await billing.query<RowDataPacket[]>('select order_id from invoices')
  console.log(`  Orders: ${orders.rowCount}. Invoices: ${invoices.length}.`)
}

console.log('The first order is stored in both databases.')
await order(1, 1200)
console.log('\nMariaDB refuses a negative invoice, so PostgreSQL rolls the second order back.')
await order(2, -1)

// The service that begins the transactions stops first, because they need both databases.
await verdict.stop()
await billingService.stop()
await Promise.all([shop.end(), billing.end()])
