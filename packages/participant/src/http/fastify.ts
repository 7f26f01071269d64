import { subscribe } from 'node:diagnostics_channel'

interface FastifyApplication {
  readonly server: object
  addHook(name: 'onReady' | 'preClose', hook: (done: () => void) => void): unknown
}

const starting = new WeakSet<object>()
const closing = new WeakSet<object>()

// A server does not show that it belongs to Fastify, so this subscribes before the service creates its application.
subscribe('fastify.initialization', (message) => {
  const { fastify } = message as { readonly fastify: FastifyApplication }
  starting.add(fastify.server)
  fastify.addHook('onReady', (done) => {
    starting.delete(fastify.server)
    done()
  })
  try {
    fastify.addHook('preClose', (done) => {
      closing.add(fastify.server)
      done()
    })
  } catch {
    // Fastify before 4.16 has no such hook, and closes its server at once.
  }
})

/** Whether this is the server of a Fastify application that is closing. It answers 503 from then on, even while its server still listens. */
export function isClosing(server: object): boolean {
  return closing.has(server)
}

/**
 * Whether this is the server of a Fastify application that is not ready. Such a server runs routes without their hooks, including those that
 * authenticate, or throws an error that ends the process. No request from the network can arrive that early.
 */
export function isStarting(server: object): boolean {
  return starting.has(server)
}
