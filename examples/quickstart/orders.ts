import express, { type ErrorRequestHandler } from 'express'
import { Pool } from 'pg'
import { startService } from 'verdict'

const pool = new Pool({ connectionString: process.env['DATABASE_URL'] })
pool.on('error', (error) => console.error(error.message)) // otherwise a database restart ends the process
const stockUrl = process.env['STOCK_URL']
const verdict = await startService({ name: 'orders', database: pool, calls: { stock: stockUrl } })
const app = express().use(express.json())

app.post('/orders', async (request, response) => {
  const { sku } = request.body
  const { value } = await verdict.transaction(async () => {
    const { rows } = await pool.query('insert into orders (sku) values ($1) returning id, sku', [sku])
    await fetch(`${stockUrl}/reservations`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ sku }),
    })
    return rows[0]
  })
  response.status(201).json(value)
})

const handleError: ErrorRequestHandler = (error, _request, response, next) => {
  if (!error.answer) return next(error)
  if (error.status !== 409) console.error(error) // 409 means sold out, which is no fault
  response.status(error.status).json(error.answer)
}
app.use(handleError)

app.listen(Number(process.env['PORT']), 'localhost', () => console.log('orders listens'))
