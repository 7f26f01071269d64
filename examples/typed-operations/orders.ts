import { Pool } from 'pg'
import { startService } from 'verdict'
import type { Stock } from './stock.ts'

const pool = new Pool({ connectionString: process.env['DATABASE_URL'] })
pool.on('error', (error) => console.error(error.message)) // otherwise a database restart ends the process
const verdict = await startService<{ stock: Stock }>({ name: 'orders', database: pool })

try {
  const { value } = await verdict.transaction(async (tx) => {
    await pool.query('insert into orders (sku) values ($1)', ['mug'])
    return tx.on('stock').reserve({ sku: 'mug' })
  })
  console.log(`Ordered a mug. Mugs left: ${value.left}`)
} finally {
  await verdict.stop()
}
