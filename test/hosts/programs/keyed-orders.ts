// Like `loopback-orders.ts`, but each order has an idempotency key, and some defer a call to each service.
// With SERIALIZABLE in the environment, orders are serializable and compete for prizes.
import type { AddressInfo } from 'node:net'
import express, { type ErrorRequestHandler } from 'express'
import pg from 'pg'
import { startService } from 'verdict'
import { type Notifying, newNotice, notifyOperation, ordersPerNotice } from './notices.ts'
import { hasWinner, recordWinner } from './prizes.ts'

const stockUrl = 'http://stock.invalid'
const pool = new pg.Pool({ connectionString: process.env['DATABASE_URL'] })
const operations = { notify: notifyOperation('orders', pool) }
const verdict = await startService({
  name: 'orders',
  database: pool,
  calls: { stock: stockUrl },
  callers: [],
  operations,
})

const isSerializable = process.env['SERIALIZABLE'] !== undefined

async function takePrize(id: number): Promise<boolean> {
  const url = `${stockUrl}/prizes/${id}`
  if ((await hasWinner(pool, id)) || (await (await fetch(url)).json())) return false
  await (id % 2 === 0 ? recordWinner(pool, id) : fetch(url, { method: 'POST' }))
  return true
}

const app = express()
app.post('/orders/stock/:id', async ({ params }, response) => {
  const id = Number(params.id)
  const { value, replayed } = await verdict.transaction(
    async (tx) => {
      await pool.query('insert into book values ($1)', [id])
      await fetch(`${stockUrl}/reservations/${id}`, { method: 'POST' })
      if (id % ordersPerNotice === 0)
        for (const service of ['orders', 'stock']) tx.after<Notifying>(service).notify(newNotice(id))
      return { id, placedAt: new Date(), ...(isSerializable && { hasWon: await takePrize(id) }) }
    },
    {
      idempotencyKey: `order-${id}`,
      fingerprint: { id },
      ...(isSerializable && { isolationLevel: 'serializable', retry: 'contention' }),
    },
  )
  response.status(201).json({ value, replayed })
})

const handleError: ErrorRequestHandler = (error, _request, response, _next) => {
  response.status(500).json({ outcome: error.name, message: error.message })
}
app.use(handleError)

const server = app.listen(0, '127.0.0.1', () => console.log(`listening on ${(server.address() as AddressInfo).port}`))
