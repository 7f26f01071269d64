import type { AddressInfo } from 'node:net'
import express from 'express'
import { Pool } from 'pg'
import { defineParticipant } from 'verdict'
import { postgres } from 'verdict/postgres'

const pool = new Pool({ connectionString: process.env['STOCK_DATABASE_URL'] })

const app = express().post('/items/:sku/reservations', async (request, response) => {
  await pool.query('update items set free = free - 1 where sku = $1', [request.params.sku])
  response.sendStatus(201)
})

// stock service: `app` is your Express application, whose routes query `pool`
const resource = postgres(pool, { strict: true })
const http = { server: app, routes: ['POST /items/:sku/reservations'] }
await defineParticipant({ name: 'stock', resource, http, callers: ['orders'] }).serve()

const server = app.listen(0, '127.0.0.1', () => {
  console.log(`stock is serving at http://127.0.0.1:${(server.address() as AddressInfo).port}`)
})
