import { subscribe } from 'node:diagnostics_channel'

interface FastifyApplication {
  readonly server: object
  addHook(name: 'onReady', hook: (done: () => void) => void): unknown
}

const starting = new WeakSet<object>()

// A server does not show that it belongs to Fastify, so this subscribes before the service creates its application.
subscribe('fastify.initialization', (message) => {
  const { fastify } = message as { readonly fastify: FastifyApplication }
  starting.add(fastify.server)
  fastify.addHook('onReady', (done) => {
    starting.delete(fastify.server)
    done()
  })
})

/**
 * Whether this is the server of a Fastify application that is not ready. Such a server runs routes without their hooks, including those that
 * authenticate, or throws an error that ends the process. No request from the network can arrive that early.
 */
export function isStarting(server: object): boolean {
  return starting.has(server)
}
