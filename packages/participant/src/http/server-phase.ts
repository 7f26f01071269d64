import { subscribe } from 'node:diagnostics_channel'
import { Server } from 'node:net'
import { isClosing } from './fastify.ts'

/** `closing` also covers a server that has closed. */
export type ServerPhase = 'starting' | 'listening' | 'closing'

/**
 * The open servers of each request listener, such as an Express application. A listener has an entry once one of its
 * servers has listened.
 */
const serversOf = new WeakMap<object, Set<Server>>()

/**
 * The request listeners that were removed from each server. A library such as Socket.IO removes them, and calls them
 * from a listener of its own.
 */
const replacedListeners = new WeakMap<Server, Set<object>>()

const haveListened = new WeakSet<Server>()

/** The callbacks of `onListening`. */
export const listeningWatchers: Set<() => void> = new Set()

// Node announces no new server, so the removal is the only moment at which the server of a replaced listener can be
// seen.
for (const name of ['removeAllListeners', 'removeListener', 'off']) {
  const remove: (...values: unknown[]) => Server = Reflect.get(Server.prototype, name)
  Reflect.set(Server.prototype, name, function (this: Server, ...values: unknown[]): Server {
    if (values[0] === 'request' && !this.listening) replacedListeners.set(this, listenersOf(this))
    return remove.apply(this, values)
  })
}

/** Returns the present and the replaced request listeners of a server. */
function listenersOf(server: Server): Set<object> {
  return new Set([...(replacedListeners.get(server) ?? []), ...server.listeners('request')])
}

// An Express application does not know its servers, so this subscribes before the service starts one.
subscribe('tracing:net.server.listen:asyncEnd', (message) => {
  const { server } = message as { readonly server: Server }
  haveListened.add(server)
  for (const listener of listenersOf(server)) {
    const servers = serversOf.get(listener) ?? new Set()
    serversOf.set(listener, servers.add(server))
    server.once('close', () => servers.delete(server))
  }
  for (const watcher of listeningWatchers) watcher()
})

/**
 * Returns the phase of a server, or of the servers of a request listener. Node emits no event when a server begins to
 * close, so callers have to ask.
 */
export function phaseOf(target: object): ServerPhase {
  if (target instanceof Server) {
    if (target.listening) haveListened.add(target)
    if (!haveListened.has(target)) return 'starting'
    return target.listening && !isClosing(target) ? 'listening' : 'closing'
  }
  const servers = serversOf.get(target)
  if (servers === undefined) return 'starting'
  for (const server of servers) if (server.listening) return 'listening'
  return 'closing'
}

/** Calls `watcher` whenever a server of this process begins to listen, until the returned function is called. */
export function onListening(watcher: () => void): () => void {
  listeningWatchers.add(watcher)
  return () => void listeningWatchers.delete(watcher)
}
