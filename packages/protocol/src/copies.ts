// A process may load Verdict more than once: Next.js bundles it for each entry point, and hot reloading evaluates it
// again. A pool of one copy must still find a transaction of another, so copies of the same version share all state
// that describes transactions.
import { version } from './version.ts'

/** Returns a symbol that is the same in all copies of this version. */
export function sharedSymbol(name: string): symbol {
  return Symbol.for(`verdict ${version}: ${name}`)
}

/** Returns a value that is the same in all copies of this version. The first copy that needs it creates it. */
export function sharedValue<T extends object>(name: string, create: () => T): T {
  const key = sharedSymbol(name)
  if (!Object.hasOwn(globalThis, key)) Object.defineProperty(globalThis, key, { value: create(), configurable: true })
  return Reflect.get(globalThis, key)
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
