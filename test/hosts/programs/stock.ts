// The README's stock service. It offers the reservation as a route and as a typed operation.
import express from 'express'
import pg from 'pg'
import { startService } from 'verdict'
import { blockOnSignal } from './block-on-signal.ts'

const pool = new pg.Pool({ connectionString: process.env['DATABASE_URL'] })
const seen = new Set<number>()

async function reserve({ id }: { readonly id: number }): Promise<void> {
  if (seen.has(id)) console.log(`ran twice: order ${id}`)
  seen.add(id)
  await pool.query('update items set free = free - 1 where sku = $1', [id % 1_000])
  await pool.query('insert into book values ($1)', [id])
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
app.listen(3000, () => console.log('listening'))
