import http from 'node:http'
import express from 'express'
import { Server } from 'socket.io'
import { startService } from 'verdict'
import { callers, host, pool, port, reserve, routes } from './stock.ts'

const app = express().set('env', 'test').use(express.json())
app.get('/health', (_, response) => void response.send('ok'))
app.post('/reservations/:sku', async ({ params, body }, response) => {
  response.json(await reserve(params.sku, body))
})

const server = http.createServer(app)
new Server().attach(server)
await startService({ name: 'stock', database: pool, http: app, routes, callers })
server.listen(port, host)
