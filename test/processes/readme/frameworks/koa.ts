import http from 'node:http'
import { json } from 'node:stream/consumers'
import Koa from 'koa'
import { startService } from 'verdict'
import { callers, host, pool, port, reserve, routes } from './stock.ts'

async function migrate(): Promise<void> {
  await pool.query('create table if not exists migrations (name text)')
}

function createApp(): Koa {
  const app = new Koa()
  app.silent = true
  app.use(async (context) => {
    const [, , sku] = context.path.split('/')
    context.body = sku === undefined ? 'ok' : await reserve(sku, await json(context.req))
  })
  return app
}

// Koa
const server = http.createServer()
await startService({ name: 'stock', database: pool, http: server, routes, callers, migrate })
const handle = createApp().callback()
server.on('request', (request, response) => void handle(request, response))
server.listen(port, host)
