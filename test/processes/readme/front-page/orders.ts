// The orders service
import express, { type ErrorRequestHandler } from 'express'
import { Pool } from 'pg'
import { startService } from 'verdict'

const pool = new Pool({ connectionString: process.env['ORDERS_DATABASE_URL'] })
const stockUrl = process.env['STOCK_URL'] // such as http://localhost:3001
const app = express()
const verdict = await startService({ name: 'orders', database: pool, calls: { stock: stockUrl } })

app.post('/orders', async (request, response) => {
  // The insert and the reservation both commit, or neither does.
  const placeOrder = async () => {
    await pool.query('insert into orders (sku) values ($1)', ['mug'])
    await fetch(`${stockUrl}/items/mug/reservations`, { method: 'POST' })
  }
  // A repeat with the same key takes effect once. If you have users, add the user's id to the key.
  await verdict.transaction(placeOrder, { idempotencyKey: request.get('Idempotency-Key') })
  response.sendStatus(201)
})

const handleError: ErrorRequestHandler = (error, _request, response, next) => {
  if (!error.answer) return next(error)
  console.error(error)
  response.status(error.status).json(error.answer)
}
app.use(handleError)
app.listen(Number(process.env['PORT']), 'localhost', () => console.log('orders listens'))
