import { Pool } from 'pg'
import { connect, defineParticipant } from 'verdict'
import { postgres } from 'verdict/postgres'
import type { Stock } from './stock.ts'

const pool = new Pool({ connectionString: process.env['DATABASE_URL'] })
const serving = await defineParticipant({ name: 'orders', resource: postgres(pool, { strict: true }) }).serve()
const verdict = await connect<{ stock: Stock }>({ owner: 'orders' })

try {
  const { value } = await verdict.transaction(async (tx) => {
    await pool.query('insert into orders (sku) values ($1)', ['mug'])
    return tx.on('stock').reserve({ sku: 'mug' })
  })
  console.log(`Ordered a mug. Mugs left: ${value.left}`)
} finally {
  await serving.stop()
}
