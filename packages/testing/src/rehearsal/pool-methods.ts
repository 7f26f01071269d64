/** Receives a call in place of a method. `proceed` calls the method. */
type Around = (call: readonly unknown[], proceed: () => unknown) => unknown

/** Intercepts a method, if the object has it, until the result is disposed of. */
export function intercept(owner: object, name: string, around: Around): Disposable | undefined {
  const method: unknown = Reflect.get(owner, name)
  if (typeof method !== 'function') return undefined
  const isOwn = Object.hasOwn(owner, name)
  // A proxy keeps the properties of the method, such as those of a test's spy.
  const proxy = new Proxy(method, { apply: (_, self, call) => around(call, () => Reflect.apply(method, self, call)) })
  Reflect.set(owner, name, proxy)
  return {
    [Symbol.dispose]() {
      if (Reflect.get(owner, name) !== proxy) return
      if (isOwn) Reflect.set(owner, name, method)
      else Reflect.deleteProperty(owner, name)
    },
  }
}

/** Intercepts the checkouts of the driver, which show that a statement has passed the wrappers of a pool. */
export function interceptCheckouts(pool: object, around: Around): Disposable | undefined {
  if (!('getConnection' in pool)) return intercept(pool, 'connect', around)
  return intercept('pool' in pool ? Object(pool.pool) : pool, 'getConnection', around)
}

/**
 * Sends a statement through the wrappers of a pool. Resolves with undefined if it fails, because they may refuse it.
 */
export async function send(pool: object, method: string, call: readonly unknown[]): Promise<unknown> {
  try {
    return await Reflect.apply(Reflect.get(pool, method), pool, call)
  } catch {
    return undefined
  }
}
