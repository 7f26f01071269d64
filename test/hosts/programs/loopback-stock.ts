// The README's stock service, on a free port of the loopback interface: `loopback-stock.ts NAME`.
import express from 'express'
import pg from 'pg'
import { startService } from 'verdict'

const [, , name = ''] = process.argv
const pool = new pg.Pool({ connectionString: process.env['DATABASE_URL'] })

const app = express()
app.post('/reservations/:id', async (request, response) => {
  await pool.query('insert into book values ($1)', [Number(request.params.id)])
  response.sendStatus(201)
})

await startService({ name, database: pool, http: app, routes: ['POST /reservations/:id'], callers: ['orders'] })
app.listen(0, '127.0.0.1', () => console.log('listening'))
