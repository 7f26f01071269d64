import { hash } from 'node:crypto'

/** Deeper parts are left out. It also ends a value that contains itself. */
const maxDepth = 32

/**
 * Returns a text that is equal for equal parameters or results. JSON has no bigint, and is several times slower for
 * dates and bytes. The text ends soon after it has passed `maxLength`.
 */
export function printValue(value: unknown, maxLength: number, depth = 0): string {
  if (typeof value === 'string') return `${value.length}:${value}`
  if (typeof value !== 'object' || value === null) return String(value)
  if (depth === maxDepth) return ''
  if (value instanceof Date) return String(value.getTime())
  if (ArrayBuffer.isView(value)) return hash('sha256', value as Uint8Array)
  let text = '['
  for (const part of partsOf(value)) {
    if (text.length > maxLength) break
    text += `${printValue(part, maxLength - text.length, depth + 1)},`
  }
  return `${text}]`
}

function partsOf(value: object): Iterable<unknown> {
  if (Array.isArray(value) || value instanceof Map || value instanceof Set) return value
  // A decimal or a time may keep its content in private fields.
  if ('toJSON' in value && typeof value.toJSON === 'function') return [value.toJSON()]
  const names = Object.keys(value)
  return names.length === 0 ? [Object(value).toString?.()] : [names.join(), ...Object.values(value)]
}
