import { subscribe } from 'node:diagnostics_channel'

interface FastifyApplication {
  readonly server: object
  readonly version?: string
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
  if (!hasPreClose(fastify)) return
  fastify.addHook('preClose', (done) => {
    closing.add(fastify.server)
    done()
  })
})

/**
 * Fastify before 4.16 accepts the unknown hook at first, and then fails to start. It closes its server at once, so it
 * needs none.
 */
function hasPreClose({ version = '0.0' }: FastifyApplication): boolean {
  const [major = 0, minor = 0] = version.split('.').map(Number)
  return major > 4 || (major === 4 && minor >= 16)
}

/**
 * Whether this is the server of a Fastify application that is closing. It answers 503 from then on, even while its
 * server still listens.
 */
export function isClosing(server: object): boolean {
  return closing.has(server)
}

/**
 * Whether this is the server of a Fastify application that is not ready. Such a server runs routes without their hooks,
 * including those that authenticate, or throws an error that ends the process. No request from the network can arrive
 * that early.
 */
export function isStarting(server: object): boolean {
  return starting.has(server)
}
