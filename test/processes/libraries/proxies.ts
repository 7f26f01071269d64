type Method = (...call: readonly unknown[]) => unknown

const methodOf = (pool: object, name: PropertyKey): Method => Reflect.get(pool, name)

/** The usual ways to put a Proxy around a pool. Each calls `onQuery` once for each call of `query`. */
export const proxies: Readonly<Record<string, <Pool extends object>(pool: Pool, onQuery: () => void) => Pool>> = {
  'traps one method': (pool, onQuery) =>
    new Proxy(pool, {
      get(target, name, self) {
        if (name !== 'query') return Reflect.get(target, name, self)
        return (...call: readonly unknown[]) => {
          onQuery()
          return methodOf(target, name).call(target, ...call)
        }
      },
    }),
  'wraps every method': (pool, onQuery) => new Proxy(pool, wrapping(pool, onQuery, false)),
  'stands for a pool that is created lazily': (pool, onQuery) =>
    new Proxy({} as typeof pool, wrapping(pool, onQuery, true)),
}

function wrapping<Pool extends object>(pool: Pool, onQuery: () => void, binds: boolean): ProxyHandler<Pool> {
  return {
    get(_, name, self) {
      const value = methodOf(pool, name)
      if (typeof value !== 'function' || /^[A-Z]/.test(String(name))) return value
      return (...call: readonly unknown[]) => {
        if (name === 'query') onQuery()
        return value.call(binds ? pool : self, ...call)
      }
    },
  }
}
