// `loopback-orders.ts` built from the parts of a service. It also runs on the previous release.
import type { AddressInfo } from 'node:net'
import express from 'express'
import pg from 'pg'
import { connect, defineParticipant } from 'verdict'
import { joinHttp } from 'verdict/http'
import { postgres } from 'verdict/postgres'

const stock = 'http://stock.invalid'
const pool = new pg.Pool({ connectionString: process.env['DATABASE_URL'] })
const serving = await defineParticipant({ name: 'orders', resource: postgres(pool) }).serve()
joinHttp({ stock })
const verdict = await connect({ owner: 'orders' })

const app = express()
app.post('/orders/stock/:id', async ({ params: { id } }, response) => {
  await verdict.transaction(async () => {
    await pool.query('insert into book values ($1)', [Number(id)])
    await fetch(`${stock}/reservations/${id}`, { method: 'POST' })
  })
  response.sendStatus(201)
})

process.once('SIGTERM', () => void serving[Symbol.asyncDispose]().then(() => process.exit()))
const server = app.listen(0, '127.0.0.1', () => console.log(`listening on ${(server.address() as AddressInfo).port}`))
