import { types } from 'node:util'

/** Whether a payload can hold this value, apart from its contents. Otherwise only its JSON can be stored. */
export function fitsPayload(value: unknown): boolean {
  if (typeof value === 'bigint') return value >= -(2n ** 63n) && value < 2n ** 64n
  // An invalid date has the JSON null, and a subclass may add its time zone.
  if (types.isDate(value)) return !Number.isNaN(value.getTime()) && value.toJSON() === new Date(value).toJSON()
  if (types.isMap(value)) return [...value.keys()].every((name) => typeof name === 'string')
  return typeof value !== 'function' && typeof value !== 'symbol' && !types.isPromise(value)
}

/** Returns what a reader of the value's JSON gets. A bigint becomes a string. */
export function asJson(value: unknown): unknown {
  const text = JSON.stringify(value, (_, part: unknown) => (typeof part === 'bigint' ? `${part}` : part))
  return text === undefined ? undefined : JSON.parse(text)
}
