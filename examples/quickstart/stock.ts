import express from 'express'
import { Pool } from 'pg'
import { startService } from 'verdict'

const pool = new Pool({ connectionString: process.env['DATABASE_URL'] })
pool.on('error', (error) => console.error(error.message)) // otherwise a database restart ends the process
const app = express().use(express.json())

app.post('/reservations', async (request, response) => {
  const take = 'update items set free = free - 1 where sku = $1 and free > 0'
  const { rowCount } = await pool.query(take, [request.body.sku])
  response.sendStatus(rowCount === 1 ? 201 : 409)
})

await startService({ name: 'stock', database: pool, http: app, routes: ['POST /reservations'], callers: ['orders'] })
app.listen(Number(process.env['PORT']), 'localhost', () => console.log('stock listens'))
