import { AsyncLocalStorage } from 'node:async_hooks'
import { isPromise } from 'node:util/types'

type InContext = ReturnType<typeof AsyncLocalStorage.snapshot>

type Method = (...args: readonly unknown[]) => unknown

/** The methods by which code waits for a query. */
const awaitingMethods: ReadonlySet<PropertyKey> = new Set(['then', 'catch', 'finally'])

/**
 * Ties a lazy query to the current asynchronous context, and returns any other value as it is. Knex, Drizzle, Prisma
 * and postgres.js send a query when its `then` is called. If a callback returns the query, that happens in the context
 * of the code that awaits the callback, which may be on the other side of a transaction's boundary.
 *
 * The query is not started here, because the caller may still extend it, as in
 * `outside(() => knex('audit')).insert(row)`.
 */
export function keepContext<T>(value: T): T {
  return mayBeLazy(value) ? (bound(value, AsyncLocalStorage.snapshot()) as T) : value
}

/**
 * Subclasses of `Promise` may be lazy, like the queries of postgres.js. The class is compared by name, because Jest has
 * more than one `Promise`.
 */
function mayBeLazy(value: unknown): value is PromiseLike<unknown> {
  if (isPromise(value) && value.constructor.name === 'Promise') return false
  return Object(value) === value && typeof (value as Partial<PromiseLike<unknown>>).then === 'function'
}

function bound(query: PromiseLike<unknown>, inContext: InContext): PromiseLike<unknown> {
  const start = (): Promise<unknown> =>
    new Promise((resolve, reject) => void inContext(() => query.then(resolve, reject)))
  if (Object.isFrozen(query)) return start() // a proxy cannot replace the methods of a frozen object
  const proxy: PromiseLike<unknown> = new Proxy(query, {
    get(_, name) {
      const member: unknown = Reflect.get(query, name)
      if (typeof member !== 'function' || name === 'constructor') return member
      if (awaitingMethods.has(name)) {
        // The callbacks are the caller's code, so a native promise runs them in the caller's context.
        return (...args: readonly unknown[]) => Reflect.apply(Reflect.get(Promise.prototype, name), start(), args)
      }
      return new Proxy(member as Method, {
        apply(method, self, args) {
          const result: unknown = Reflect.apply(method, self === proxy ? query : self, args)
          if (result === query) return proxy
          return mayBeLazy(result) ? bound(result, inContext) : result
        },
      })
    },
    set: (_, name, value) => Reflect.set(query, name, value),
  })
  return proxy
}
