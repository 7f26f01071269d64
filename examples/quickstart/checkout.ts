import { Pool } from 'pg'
import { connect, defineParticipant, TransactionAborted } from 'verdict'
import { postgres } from 'verdict/postgres'
import type { Inventory } from './inventory.ts'
import type { Payments } from './payments.ts'

const pool = new Pool({ connectionString: process.env['DATABASE_URL'] })
const checkout = defineParticipant({ name: 'checkout', resource: postgres(pool, { strict: true }) })
const serving = await checkout.serve()
const verdict = await connect<{ inventory: Inventory; payments: Payments }>({ owner: 'checkout' })
try {
  const { value } = await verdict.transaction(async (tx) => {
    const { rows } = await pool.query("insert into orders (sku) values ('mug') returning id")
    const left = await tx.on('inventory').add({ sku: 'mug', quantity: -1 })
    await tx.on('payments').charge({ account: 'anna', cents: 900 })
    return { order: rows[0].id, left }
  })
  console.log(value)
} catch (error) {
  if (!(error instanceof TransactionAborted)) throw error
  console.log(`Nothing was sold: ${error.reason.message}`)
}
await serving.stop()
