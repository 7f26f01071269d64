import http from 'node:http'
import { json } from 'node:stream/consumers'
import Koa from 'koa'
import { startService } from 'verdict'
import { callers, host, pool, port, reserve, routes } from './stock.ts'

const app = new Koa()
app.silent = true
app.use(async (context) => {
  const [, , sku] = context.path.split('/')
  context.body = sku === undefined ? 'ok' : await reserve(sku, await json(context.req))
})

// Koa
const handle = app.callback()
const server = http.createServer((request, response) => void handle(request, response))
await startService({ name: 'stock', database: pool, http: server, routes, callers })
server.listen(port, host)
