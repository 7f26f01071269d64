import Hapi from '@hapi/hapi'
import { startService } from 'verdict'
import { callers, host, pool, port, reserve, routes } from './stock.ts'

const server = Hapi.server({ port, host, debug: false })
server.route({ method: 'GET', path: '/health', handler: () => 'ok' })
server.route({
  method: 'POST',
  path: '/reservations/{sku}',
  handler: ({ params, payload }) => reserve(String(params['sku']), payload),
})

// Hapi
await startService({ name: 'stock', database: pool, http: server.listener, routes, callers })
await server.start()
