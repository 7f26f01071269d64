// The README's stock service. It offers the reservation as a route and as a typed operation.
import express from 'express'
import pg from 'pg'
import { startService } from 'verdict'
import { blockOnSignal } from './block-on-signal.ts'
import { acceptBreakpoints, hitsBreakpoint } from './breakpoint.ts'

const url = process.env['DATABASE_URL'] ?? ''
const pool = url.startsWith('mysql:')
  ? (await import('mysql2/promise')).createPool(url)
  : new pg.Pool({ connectionString: url }).on('error', (error) => console.log(error.message))
const seen = new Set<number>()

function query(text: string, value: number | string): Promise<unknown> {
  return 'getConnection' in pool ? pool.query(text.replace('$1', '?'), [value]) : pool.query(text, [value])
}

async function reserve({ id }: { readonly id: number }): Promise<void> {
  if (seen.has(id)) console.log(`ran twice: order ${id}`)
  seen.add(id)
  await query('update items set free = free - 1 where sku = $1', id % 1_000)
  // Only the order that meets a fault sends these statements. The result is larger than the buffer of a socket.
  if (hitsBreakpoint('large_value')) await query('select length($1) as large_value', 'x'.repeat(50_000))
  if (hitsBreakpoint('large_result')) await query(`select repeat('x', $1) as large_result from items`, 8_000)
  await query('insert into book values ($1)', id)
}

const app = express()
app.post('/reservations/:id', async (request, response) => {
  await reserve({ id: Number(request.params.id) })
  response.sendStatus(201)
})

const operations = { reserve }
const routes = ['POST /reservations/:id']
const stock = await startService({ name: 'stock', database: pool, http: app, routes, operations, callers: ['orders'] })
export type Stock = typeof stock

blockOnSignal()
acceptBreakpoints()
app.listen(3000, () => console.log('listening'))
