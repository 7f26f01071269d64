import { subscribe } from 'node:diagnostics_channel'
import type { ServerResponse } from 'node:http'

// Express and Fastify do not wait for `next()` or `done()`, so a middleware cannot wrap a transaction around them. This
// file notices when such a call starts a further handler of the request.

type OnHandler = (response: unknown) => void

/** The methods with which a layer of Express 5 and of Express 4 starts its handler. Errors take another method. */
const layerMethods = ['handleRequest', 'handle_request']

const watchedLayers = new WeakSet<object>()

let isWatchingFastify = false

/** From now on, reports each handler that the framework of this request starts. `onHandler` must always be the same. */
export function watchHandlers({ req }: ServerResponse, onHandler: OnHandler): void {
  // The router is found through the request, because a bundle has no module of Express.
  const { app } = Object(req)
  const layer: unknown = (app?._router ?? app?.router)?.stack?.[0]
  if (layer !== undefined) watchLayers(Object.getPrototypeOf(layer), onHandler)
  if (isWatchingFastify) return
  isWatchingFastify = true
  subscribe('tracing:fastify.request.handler:start', (message) => onHandler(Object(message).reply?.raw))
}

function watchLayers(prototype: object, onHandler: OnHandler): void {
  if (watchedLayers.has(prototype)) return
  watchedLayers.add(prototype)
  for (const name of layerMethods) {
    const handle: unknown = Reflect.get(prototype, name)
    if (typeof handle !== 'function') continue
    Reflect.set(prototype, name, function (this: unknown, ...args: readonly unknown[]): unknown {
      onHandler(args[1])
      return Reflect.apply(handle, this, args)
    })
  }
}
