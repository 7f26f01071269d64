// The README's orders service. Each order has a number, so that the two databases can be compared.
import express, { type ErrorRequestHandler } from 'express'
import pg from 'pg'
import { startService } from 'verdict'
import { blockOnSignal } from './block-on-signal.ts'
import type { Stock } from './stock.ts'

const pool = new pg.Pool({ connectionString: process.env['DATABASE_URL'] })
pool.on('error', (error) => console.log(error.message))
const stockUrl = process.env['STOCK_URL'] ?? ''
const verdict = await startService<{ stock: Stock }>({ name: 'orders', database: pool, calls: { stock: stockUrl } })

const app = express()
app.post('/orders/:kind/:id', async (request, response) => {
  const id = Number(request.params.id)
  const body = request.params.kind === 'large-route' ? 'x'.repeat(4_000) : null
  await verdict.transaction(async (tx) => {
    await pool.query('insert into book values ($1)', [id])
    if (request.params.kind === 'operation') await tx.on('stock').reserve({ id })
    else await fetch(`${stockUrl}/reservations/${id}`, { method: 'POST', body })
  })
  response.sendStatus(201)
})

const handleError: ErrorRequestHandler = (error, _request, response, _next) => {
  response.status(error.status ?? 500).json({ outcome: error.name, code: error.reason?.code, message: error.message })
}
app.use(handleError)

blockOnSignal()
const server = app.listen(3000, () => console.log('listening'))
// After a blocked event loop, Node closes connections as idle before it reads the requests that are waiting on them.
server.keepAliveTimeout = 0
