/** A program that runs `orders` or `stock` as the README sets them up. The item of an order selects how it fails. */
import express from 'express'
import pg from 'pg'
import { startService } from 'verdict'

const { NAME: name = '', DATABASE_URL, PORT, STOCK_URL = '', PAYMENTS_URL = '', MAILER_URL = '' } = process.env
const pool = new pg.Pool({ connectionString: DATABASE_URL })
await pool.query("create table item (sku text check (sku <> 'invalid'))")
const app = express().use(express.json())

if (name === 'stock') {
  app.post('/items/:sku/reservations', async ({ params: { sku } }, response) => {
    await pool.query('insert into item values ($1)', [sku])
    response.sendStatus(sku === 'sold-out' ? 409 : 201)
  })
  await startService({
    name,
    database: pool,
    http: app,
    routes: ['POST /items/:sku/reservations'],
    callers: ['orders'],
  })
} else {
  const verdict = await startService({ name, database: pool, calls: { stock: STOCK_URL, payments: PAYMENTS_URL } })
  app.post('/carts/:id/order', async (request, response) => {
    const { sku } = request.body as { sku: string }
    const order = async (): Promise<void> => {
      if (sku === 'slow') await new Promise(() => {})
      await pool.query("insert into item values ('mug')")
      await fetch(`${STOCK_URL}/items/${sku}/reservations?for=alice`, { method: 'POST' })
      if (sku === 'bug') throw new RangeError('alice has no address.')
      if (sku === 'paid') await fetch(`${PAYMENTS_URL}/cards/alice`, { method: 'POST' })
      if (sku === 'mailed') await fetch(`${MAILER_URL}/mail/alice`, { method: 'POST' })
    }
    const placed = await verdict.transaction(order, { budgetMs: sku === 'slow' ? 500 : 30_000 }).catch(() => undefined)
    response.sendStatus(placed ? 201 : 500)
  })
}
app.listen(Number(PORT), '127.0.0.1', () => console.log('listening'))
