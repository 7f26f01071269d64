// The README's orders service, on a free port of the loopback interface: `loopback-orders.ts STOCK...`. It responds
// with the receipt of each order.
import type { AddressInfo } from 'node:net'
import express, { type ErrorRequestHandler } from 'express'
import pg from 'pg'
import { startService } from 'verdict'

const urlOf = (stock: string): string => `http://${stock}.invalid`
const calls = Object.fromEntries(process.argv.slice(2).map((stock) => [stock, urlOf(stock)]))
const pool = new pg.Pool({ connectionString: process.env['DATABASE_URL'] })
const verdict = await startService({ name: 'orders', database: pool, calls })

const app = express()
app.post('/orders/:stock/:id', async ({ params: { stock, id } }, response) => {
  const { receipt } = await verdict.transaction(async () => {
    await pool.query('insert into book values ($1)', [Number(id)])
    await fetch(`${urlOf(stock)}/reservations/${id}`, { method: 'POST' })
  })
  response.status(201).json(receipt)
})

const handleError: ErrorRequestHandler = (error, _request, response, _next) => {
  response.status(500).json({ outcome: error.name, message: error.message })
}
app.use(handleError)

const server = app.listen(0, '127.0.0.1', () => console.log(`listening on ${(server.address() as AddressInfo).port}`))
