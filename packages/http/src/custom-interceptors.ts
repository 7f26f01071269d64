import { dispatcherKeys, globalOfFetch } from '@verdict/context'
import { sharedValue } from '@verdict/protocol/internal'
import { Dispatcher, interceptors } from 'undici'

// A dispatcher does not show its interceptors, so they are recorded while they are composed.

export type Interceptor = Dispatcher.DispatcherComposeInterceptor

const records = sharedValue('interceptors', () => ({
  byDispatcher: new WeakMap<object, readonly Interceptor[]>(),
  bases: new WeakMap<object, Dispatcher>(),
  /** The prototypes whose `compose` records, and the interceptors that it leaves out. */
  known: new WeakSet<object>(),
}))

/**
 * Returns the custom interceptors of a dispatcher in the order of `compose`. They may add something to a request, such
 * as a token.
 */
export function customInterceptorsOf(dispatcher: Dispatcher): readonly Interceptor[] {
  return records.byDispatcher.get(dispatcher) ?? []
}

/** Returns the dispatcher onto which the recorded interceptors were composed. */
export function uncomposed(dispatcher: Dispatcher): Dispatcher {
  return records.bases.get(dispatcher) ?? dispatcher
}

/** Marks an interceptor as one that is not custom. */
export function withoutRecording(interceptor: Interceptor): Interceptor {
  records.known.add(interceptor)
  return interceptor
}

/**
 * `dns` and `retry` deal with the network, and `cache` and `deduplicate` would share a response among transactions.
 * Older versions lack some of them.
 */
const skippedFactories: readonly string[] = ['dns', 'retry', 'cache', 'deduplicate'].map((name) =>
  String(Reflect.get(interceptors, name) ?? ''),
)

/**
 * An interceptor of undici is a closure of its factory. The others, such as `redirect` and `responseError`, change what
 * the caller sees, so they count as custom.
 */
function isCustom(interceptor: unknown): interceptor is Interceptor {
  if (typeof interceptor !== 'function' || records.known.has(interceptor)) return false
  return !skippedFactories.some((factory) => factory.includes(String(interceptor)))
}

function recordInterceptors(prototype: { compose: (this: Dispatcher, ...args: never[]) => Dispatcher }): void {
  if (records.known.has(prototype)) return
  records.known.add(prototype)
  const { compose } = prototype
  prototype.compose = function (...args) {
    const composed = compose.apply(this, args)
    records.byDispatcher.set(composed, [...customInterceptorsOf(this), ...args.flat().filter(isCustom)])
    records.bases.set(composed, uncomposed(this))
    return composed
  }
}

recordInterceptors(Dispatcher.prototype)

// The global dispatchers may come from another copy of undici. Node's own copy can replace them when it is loaded, so
// it is loaded first.
globalOfFetch()
for (const key of dispatcherKeys)
  for (let at = Reflect.get(globalThis, key); at; at = Object.getPrototypeOf(at))
    if (Object.hasOwn(at, 'compose')) recordInterceptors(at)
