// A process may load Verdict more than once: Next.js bundles it for each entry point, and hot reloading evaluates it
// again. A pool of one copy must still find a transaction of another, so copies of the same version share all state
// that describes transactions.
import { version } from './version.ts'

const globalKey = Symbol.for('verdict: the versions that this process has loaded')

/**
 * The global map in which all versions find each other. Shared values are properties of this map, because some test
 * runners fail for each global that the user has not listed.
 */
export const loadedVersions: Map<string, unknown> = Reflect.get(globalThis, globalKey) ?? new Map()
Object.defineProperty(globalThis, globalKey, { value: loadedVersions, configurable: true })

/** Returns a symbol that is the same in all copies of this version. */
export function sharedSymbol(name: string): symbol {
  return Symbol.for(`verdict ${version}: ${name}`)
}

/** Returns a value that is the same in all copies of this version. The first copy that needs it creates it. */
export function sharedValue<T extends object>(name: string, create: () => T): T {
  const key = sharedSymbol(name)
  if (!Object.hasOwn(loadedVersions, key)) Object.defineProperty(loadedVersions, key, { value: create() })
  return Reflect.get(loadedVersions, key)
}

/**
 * Makes `instanceof` of a class accept the instances from all copies of this version. Subclasses keep the usual
 * meaning.
 * @param name identifies the class, whose own name a bundler may change
 */
export function shareInstanceOf(type: abstract new (...args: never) => object, name: string): void {
  const brand = sharedSymbol(name)
  Object.defineProperty(type.prototype, brand, { value: true })
  Object.defineProperty(type, Symbol.hasInstance, {
    value(this: unknown, value: unknown): boolean {
      if (this !== type) return Function.prototype[Symbol.hasInstance].call(this, value)
      return typeof value === 'object' && value !== null && brand in value
    },
  })
}
