import { Pool } from 'pg'
import { connect, defineParticipant } from 'verdict'
import { postgres } from 'verdict/postgres'
import type { stock } from './stock.ts'

const pool = new Pool({ connectionString: process.env['ORDERS_DATABASE_URL'] })

// orders service: register its own database, so that queries on `pool` join the transaction
await defineParticipant({ name: 'orders', resource: postgres(pool, { strict: true }) }).serve()
const verdict = await connect<{ stock: typeof stock }>({ owner: 'orders' })

// The insert and the reservation both commit, or neither does.
await verdict.transaction(async (tx) => {
  await pool.query('insert into orders (sku) values ($1)', ['mug'])
  await tx.on('stock').reserve({ sku: 'mug', quantity: 1 })
})

console.log('the order is committed')
