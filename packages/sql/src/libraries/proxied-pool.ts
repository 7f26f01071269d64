import { EventEmitter } from 'node:events'
import { types } from 'node:util'

const found = new WeakMap<object, object>()

/**
 * Returns the pool behind a `Proxy`, and any other pool as it is. Verdict must replace the methods of the real pool,
 * because a trap that wraps a method calls the real pool, and would then call the replacement without end. The traps
 * stay above Verdict's methods, like a wrapper that is added after the start.
 */
export function behindProxy<Pool extends object>(pool: Pool): Pool {
  if (!types.isProxy(pool)) return pool
  const real = found.get(pool) ?? unwrap(pool)
  found.set(pool, real).set(real, real)
  return real as Pool
}

/** The object on which a replaced method calls the original one. If it was called on a Proxy, the traps still apply. */
export function receiverOf(receiver: unknown, pool: object): object {
  if (receiver === pool) return pool
  // Only the real pool has the private fields of a subclass.
  const isRealPool = types.isProxy(pool) && receiver instanceof EventEmitter
  return isRealPool || types.isProxy(receiver) ? (receiver as object) : pool
}

/** JavaScript does not reveal the target of a Proxy, but there are two indirect ways to it. */
function unwrap(proxy: object): object {
  // A Proxy that binds the methods to its pool, as a lazy one does, gives that pool away in `valueOf`.
  const bound: unknown = proxy.valueOf?.()
  if (bound !== proxy && typeof Object(bound).query === 'function') return behindProxy(bound as object)
  if (descriptorOf(proxy, 'query') === undefined) return proxy
  // Reading property descriptors bypasses the `get` trap.
  return new Proxy(proxy, {
    get(_, name, self): unknown {
      const descriptor = descriptorOf(proxy, name)
      return descriptor?.get ? descriptor.get.call(self) : descriptor?.value
    },
  })
}

function descriptorOf(object: object | null, name: PropertyKey): PropertyDescriptor | undefined {
  if (object === null) return undefined
  return Object.getOwnPropertyDescriptor(object, name) ?? descriptorOf(Object.getPrototypeOf(object), name)
}
