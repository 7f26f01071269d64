// The stock service for `keyed-orders.ts`.
import express from 'express'
import pg from 'pg'
import { startService } from 'verdict'
import { notifyOperation } from './notices.ts'
import { hasWinner, recordWinner } from './prizes.ts'

const pool = new pg.Pool({ connectionString: process.env['DATABASE_URL'] })

const app = express()
app.post('/reservations/:id', async (request, response) => {
  await pool.query('insert into book values ($1)', [Number(request.params.id)])
  response.sendStatus(201)
})
app.get('/prizes/:id', async (request, response) => {
  response.json(await hasWinner(pool, Number(request.params.id)))
})
app.post('/prizes/:id', async (request, response) => {
  await recordWinner(pool, Number(request.params.id))
  response.sendStatus(201)
})

const routes = ['POST /reservations/:id', 'GET /prizes/:id', 'POST /prizes/:id']
const operations = { notify: notifyOperation('stock', pool) }
await startService({ name: 'stock', database: pool, http: app, routes, operations, callers: ['orders', 'stock'] })
app.listen(0, '127.0.0.1', () => console.log('listening'))
