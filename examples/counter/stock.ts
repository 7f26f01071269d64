import express from 'express'
import { Pool } from 'pg'
import { startService } from 'verdict'

const pool = new Pool({ connectionString: process.env['DATABASE_URL'] })
pool.on('error', (error) => console.error(error.message)) // otherwise a database restart ends the process
const app = express().use(express.json())

app.post('/reservations', async (request, response) => {
  const { sku, quantity } = request.body
  // A negative quantity would add to the stock.
  if (!Number.isSafeInteger(quantity) || quantity < 1) return void response.sendStatus(400)
  const { rowCount } = await pool.query('insert into counter_changes values ($1, $2)', [sku, -quantity])
  response.sendStatus(rowCount === 1 ? 201 : 409)
})

await startService({ name: 'stock', database: pool, http: app, routes: ['POST /reservations'], callers: ['orders'] })
app.listen(Number(process.env['PORT']), 'localhost', () => console.log('stock listens'))
