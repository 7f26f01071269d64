import { behindProxy } from '@verdict/sql'

export type Method = (...args: readonly unknown[]) => unknown

/** Verdict's replacements that wrap the driver's own method, with no code of the service in between. */
const substitutes = new WeakSet<object>()

/**
 * The object in a prototype chain on which a method was first defined. For a pool or a connection, that is the class of
 * the driver.
 */
export function firstOwnerOf(object: object, name: string): object {
  const below: object | null = Object.getPrototypeOf(object)
  return below !== null && name in below ? firstOwnerOf(below, name) : object
}

/** Whether a call of this method runs no code of the service: neither a subclass nor a wrapper has replaced it. */
export function isUnchanged(object: object, name: string): boolean {
  const method: Method = Reflect.get(object, name)
  return substitutes.has(method) || method === Reflect.get(firstOwnerOf(behindProxy(object), name), name)
}

/** Notes that Verdict has just replaced a method that was unchanged, so that it still counts as unchanged. */
export function noteSubstitute(object: object, name: string): void {
  substitutes.add(Reflect.get(object, name))
}
