import { Pool } from 'pg'
import { defineParticipant } from 'verdict'
import { postgres } from 'verdict/postgres'

const pool = new Pool({ connectionString: process.env['STOCK_DATABASE_URL'] })

async function reserve({ sku, quantity }: { sku: string; quantity: number }): Promise<void> {
  await pool.query('update items set free = free - $2 where sku = $1', [sku, quantity])
}

// stock service: `reserve` is an ordinary function that queries `pool`
const stock = defineParticipant({ name: 'stock', resource: postgres(pool, { strict: true }), operations: { reserve } })
await stock.serve()

console.log('stock is serving')

export type { stock }
