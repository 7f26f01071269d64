import type http from 'node:http'
import { createAdaptorServer } from '@hono/node-server'
import { Hono } from 'hono'
import { startService } from 'verdict'
import { callers, host, pool, port, reserve, routes } from './stock.ts'

const app = new Hono()
app.get('/health', (context) => context.text('ok'))
app.post('/reservations/:sku', async (context) => {
  return context.json(await reserve(context.req.param('sku'), await context.req.json()))
})
app.onError((error, context) => context.text(error.message, 500))

// Hono, with createAdaptorServer from @hono/node-server
const server = createAdaptorServer({ fetch: app.fetch }) as http.Server
await startService({ name: 'stock', database: pool, http: server, routes, callers })
server.listen(port, host)
