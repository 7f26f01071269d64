import { Pool } from 'pg'
import { refuse, startService } from 'verdict'

const pool = new Pool({ connectionString: process.env['DATABASE_URL'] })
pool.on('error', (error) => console.error(error.message)) // otherwise a database restart ends the process

async function reserve({ sku }: { sku: string }) {
  const { rows } = await pool.query('select free from items where sku = $1 for update', [sku])
  const free: number = rows[0]?.free ?? 0
  if (free === 0) throw refuse('sold-out', `No ${sku} is left.`)
  await pool.query('update items set free = $2 where sku = $1', [sku, free - 1])
  return { left: free - 1 }
}

const stock = await startService({ name: 'stock', database: pool, callers: ['orders'], operations: { reserve } })
export type Stock = typeof stock

console.log('stock is ready')
