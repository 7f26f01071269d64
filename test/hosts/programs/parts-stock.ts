// `loopback-stock.ts` as a program for 0.4.0, which had no `startService`.
import express from 'express'
import pg from 'pg'
import { defineParticipant } from 'verdict'
import { postgres } from 'verdict/postgres'

const pool = new pg.Pool({ connectionString: process.env['DATABASE_URL'] })

const app = express()
app.post('/reservations/:id', async (request, response) => {
  await pool.query('insert into book values ($1)', [Number(request.params.id)])
  response.sendStatus(201)
})

const resource = postgres(pool, { strict: true })
const serving = await defineParticipant({
  name: 'stock',
  resource,
  http: { server: app, routes: ['* /*'] },
  callers: ['orders'],
}).serve()
process.once('SIGTERM', () => void serving[Symbol.asyncDispose]().then(() => process.exit()))
console.log('listening')
