// A payload holds arrays, sets, maps, dates and bytes, but not the methods of their subclasses.
import { isDeepStrictEqual, types } from 'node:util'
import { hasToJson, orElse } from './classes.ts'
import { asJson } from './json.ts'

export function isBuiltIn(value: unknown): boolean {
  return [Array.isArray, types.isSet, types.isMap, types.isDate, types.isUint8Array].some((is) => is(value))
}

/** Whether a value is a valid date without a subclass or methods of its own, so that any copy has the same JSON. */
export function isOrdinaryDate(value: unknown): boolean {
  if (typeof value !== 'object' || !types.isDate(value) || Object.getPrototypeOf(value) !== Date.prototype) return false
  return Reflect.ownKeys(value).length === 0 && !Number.isNaN(value.getTime())
}

/** Returns a shallow copy of a built-in value without its subclass. Any other value is returned as it is. */
export function withoutSubclass(value: unknown): unknown {
  if (Array.isArray(value)) return Array.from(value)
  if (types.isSet(value)) return new Set(value)
  if (types.isMap(value)) return new Map(value)
  if (types.isDate(value)) return new Date(value)
  if (types.isUint8Array(value)) return Buffer.isBuffer(value) ? Buffer.from(value) : Uint8Array.from(value)
  return value
}

/** Whether a built-in value has a `toJSON` that shows something other than its contents. */
export function hasCustomJson(value: object): boolean {
  if (!hasToJson(value) || value.toJSON === Buffer.prototype.toJSON) return false
  const failed = Symbol('failed')
  const json = orElse(() => asJson(value), failed)
  if (json === failed) return false // the application cannot respond with it
  const isSameInstant = types.isDate(value) && /T\d/.test(String(json)) && Date.parse(String(json)) === value.getTime()
  const jsonOfCopy = (): unknown => orElse(() => asJson(withoutSubclass(value)), failed)
  return !isSameInstant && !isDeepStrictEqual(json, jsonOfCopy())
}
