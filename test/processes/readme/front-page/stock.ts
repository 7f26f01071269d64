// The stock service, which has an ordinary route
import express from 'express'
import { Pool } from 'pg'
import { startService } from 'verdict'

const pool = new Pool({ connectionString: process.env['STOCK_DATABASE_URL'] })
const app = express().post('/items/:sku/reservations', async (request, response) => {
  const take = 'update items set free = free - 1 where sku = $1 and free > 0'
  const { rowCount } = await pool.query(take, [request.params.sku])
  response.sendStatus(rowCount === 1 ? 201 : 409)
})

const routes = ['POST /items/:sku/reservations']
await startService({ name: 'stock', database: pool, http: app, routes, callers: ['orders'] })
app.listen(Number(process.env['PORT']), 'localhost', () => console.log('stock has started'))
