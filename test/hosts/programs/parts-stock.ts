// `loopback-stock.ts` built from the parts of a service. It also runs on the previous release.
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

const resource = postgres(pool)
const http = { server: app, routes: ['POST /reservations/:id'] }
const serving = await defineParticipant({ name: 'stock', resource, http, callers: ['orders'] }).serve()
process.once('SIGTERM', () => void serving[Symbol.asyncDispose]().then(() => process.exit()))
app.listen(0, '127.0.0.1', () => console.log('listening'))
