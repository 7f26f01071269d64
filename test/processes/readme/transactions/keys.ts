/** The manual's example of an id from `newId()`, in a service that calls the stock service of the README. */
import express, { type ErrorRequestHandler } from 'express'
import { Pool } from 'pg'
import { isTransactionAborted, startService } from 'verdict'

interface Cart {
  readonly sku: string
}

const { ORDERS_DATABASE_URL: connectionString = '', STOCK_URL: stockUrl, PORT } = process.env
const pool = new Pool({ connectionString })
const verdict = await startService({ name: 'orders', database: pool, calls: { stock: stockUrl } })
const app = express().use(express.json())

async function placeOrder({ sku }: Cart): Promise<{ id: number }> {
  const { rows } = await pool.query('insert into orders (sku) values ($1) returning id', [sku])
  await fetch(`${stockUrl}/items/${sku}/reservations`, { method: 'POST' })
  return rows[0]
}

// create table requests (key text primary key, id text not null)
async function orderOnce(key: string, cart: Cart): Promise<void> {
  // The first request stores a new id. A repeated request gets the stored id.
  const { rows } = await pool.query(
    `insert into requests (key, id) values ($1, $2)
     on conflict (key) do update set key = excluded.key returning id`,
    [key, verdict.newId()],
  )
  const id: string = rows[0].id
  try {
    await verdict.transaction(() => placeOrder(cart), { id })
  } catch (error) {
    // This id can never commit, so the next request needs a new one.
    if (isTransactionAborted(error) && error.recorded)
      await pool.query('delete from requests where key = $1 and id = $2', [key, id])
    throw error
  }
}

app.post('/orders-by-id', async (request, response) => {
  await orderOnce(String(request.get('Idempotency-Key')), request.body)
  response.status(201).json({})
})

const handleError: ErrorRequestHandler = (error, _request, response, next) => {
  if (!error.answer) return next(error)
  console.error(error)
  response.status(error.status).json(error.answer)
}
app.use(handleError)

process.once('SIGTERM', () => process.exit())
app.listen(Number(PORT), 'localhost', () => console.log('orders listens'))
