import { subscribe } from 'node:diagnostics_channel'
import type { ServerResponse } from 'node:http'

// Express and Fastify do not wait for `next()` or `done()`, so a middleware cannot wrap a transaction around them. This
// file notices when such a call starts a further handler of the request.

/** Returns the function to call if the framework has passed an error on instead of starting the handler. */
type OnHandler = (response: unknown) => (() => void) | undefined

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
  watchFastify(onHandler)
}

/** Fastify also announces a start if a hook has called `done(error)`. It then reports the error before the end. */
function watchFastify(onHandler: OnHandler): void {
  const starting = new WeakMap<object, ReturnType<OnHandler>>()
  const listen = (event: string, listener: (message: object) => unknown): void =>
    subscribe(`tracing:fastify.request.handler:${event}`, (message) => listener(Object(message)))
  listen('start', (message) => starting.set(message, onHandler(Object(message).reply?.raw)))
  listen('error', (message) => starting.get(message)?.())
  listen('end', (message) => starting.delete(message))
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
