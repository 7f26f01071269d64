import { AsyncResource } from 'node:async_hooks'
import { loadedModules } from '../libraries/loaded-modules.ts'
import { type Callback, keepingStack } from './application-line.ts'

interface DriverClass {
  readonly prototype?: object
}

/**
 * The methods that take a callback, by the module of their class. `query` of a pool and `commit` of a connection call
 * these.
 */
const methodsWithCallbacks = {
  'pg/lib/client.js': ['connect', 'query', 'end'],
  'pg-pool/index.js': ['connect', 'end'],
  'mysql2/lib/connection.js': ['connect', 'query', 'execute', 'prepare', 'ping', 'changeUser', 'reset', 'end'],
  'mysql2/lib/pool_connection.js': ['end'],
  'mysql2/lib/pool.js': ['getConnection', 'end'],
} as const

/** For each prototype, the names of the methods that have been replaced. */
const replaced = new WeakMap<object, Set<string>>()

/**
 * Makes all loaded copies of `pg` and `mysql2` run callbacks in the asynchronous context of the caller. By themselves
 * the drivers use the context of the code that opened the socket or released the connection, so a callback would leave
 * its transaction, or enter that of another request. Both drivers are changed, because a service on one kind of
 * database may read from the other kind.
 *
 * @param imported classes that the caller has imported, which are not found otherwise if they are bundled
 */
export function bindDriverCallbacks(imported: Partial<Record<keyof typeof methodsWithCallbacks, DriverClass>>): void {
  for (const [file, names] of Object.entries(methodsWithCallbacks)) {
    for (const copy of [Reflect.get(imported, file) as DriverClass | undefined, ...loadedModules<DriverClass>(file)])
      for (const name of names) bindMethod(copy?.prototype, name, file.includes('pool'))
  }
}

/** Returns the object in a prototype chain that defines a method. It differs between versions of a driver. */
export function findDefiningPrototype(object: object | null | undefined, method: string): object | undefined {
  if (!object) return undefined
  return Object.hasOwn(object, method) ? object : findDefiningPrototype(Object.getPrototypeOf(object), method)
}

function bindMethod(start: object | undefined, name: string, isOfPool: boolean): void {
  const prototype = findDefiningPrototype(start, name)
  if (!prototype) return
  const names = replaced.get(prototype) ?? new Set()
  if (names.has(name)) return
  replaced.set(prototype, names.add(name))
  const method = Reflect.get(prototype, name) as Callback
  Reflect.set(prototype, name, function (this: object, ...given: readonly unknown[]): unknown {
    const args = isOfPool ? wrapCallback(given, keepingStack) : given
    return Reflect.apply(method, this, wrapCallback(args, inCallersContext))
  })
}

/**
 * Wraps the callback among the arguments of a driver's method. A pool of `mysql2` passes on a command that contains the
 * callback.
 */
export function wrapCallback(args: readonly unknown[], wrap: (callback: Callback) => Callback): readonly unknown[] {
  // Every query passes here, and V8 inlines neither `findLastIndex` nor `with`.
  for (let at = args.length - 1; at >= 0; at -= 1) {
    if (typeof args[at] !== 'function') continue
    const wrapped = [...args]
    wrapped[at] = wrap(args[at] as Callback)
    return wrapped
  }
  const command = args[0] as { onResult?: Callback } | null | undefined
  if (typeof command?.onResult === 'function') command.onResult = wrap(command.onResult)
  return args
}

/** Does what `AsyncResource.bind` does, without copying the properties of the function, which is slow. */
function inCallersContext(callback: Callback): Callback {
  const context = new AsyncResource('VerdictDriverCallback')
  return function (...args) {
    return context.runInAsyncScope(callback, this, ...args)
  }
}
