import express, { type ErrorRequestHandler } from 'express'
import { Pool } from 'pg'
import { startService } from 'verdict'

const pool = new Pool({ connectionString: process.env['DATABASE_URL'] })
pool.on('error', (error) => console.error(error.message)) // otherwise a database restart ends the process
const stockUrl = process.env['STOCK_URL']
const verdict = await startService({ name: 'orders', database: pool, calls: { stock: stockUrl } })
const app = express().use(express.json())

app.post('/orders', async (request, response) => {
  const { customer, sku, quantity } = request.body
  await verdict.transaction(async () => {
    await fetch(`${stockUrl}/reservations`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ sku, quantity }),
    })
    // A customer may order each item only once. The abort gives the reserved units back.
    const insert = 'insert into orders values ($1, $2, $3) on conflict do nothing'
    const { rowCount } = await pool.query(insert, [customer, sku, quantity])
    if (rowCount === 0) throw Object.assign(new Error('The customer has already ordered.'), { status: 403 })
  })
  response.sendStatus(201)
})

const handleError: ErrorRequestHandler = (error, _request, response, _next) => {
  const status = error.status ?? 500
  if (status >= 500) console.error(error)
  response.sendStatus(status)
}
app.use(handleError)

app.listen(Number(process.env['PORT']), 'localhost', () => console.log('orders listens'))
