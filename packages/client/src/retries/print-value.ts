import { hash } from 'node:crypto'
import { types } from 'node:util'
import { isPlain } from '@verdict/protocol/internal'

/** A longer parameter or result is not compared, because each byte costs time. */
export const maxPrintedLength: number = 4 * 1024 * 1024

/** The same for a deeper one. It also ends a value that contains itself. */
const maxDepth = 32

/**
 * Returns a text that is equal for equal parameters or results. It calls no getter, `toJSON` or other code of the
 * application, and so returns undefined for a value that only such code could read, as for one that is too large.
 */
export function printValue(value: unknown, maxLength: number = maxPrintedLength, depth = 0): string | undefined {
  if (typeof value === 'string') return value.length > maxLength ? undefined : `${value.length}:${value}`
  if (typeof value === 'function') return '' // some decimals have their constructor as a field
  if (typeof value !== 'object' || value === null) return String(value)
  if (depth === maxDepth || types.isProxy(value)) return undefined
  if (types.isDate(value)) return String(Date.prototype.getTime.call(value))
  if (ArrayBuffer.isView(value)) return hash('sha256', value as Uint8Array)
  const names = Object.keys(value)
  const isList = Array.isArray(value)
  if (names.length === 0 && !isList && !isPlain(value)) return undefined // it may have private fields
  let text = '['
  for (const name of names) {
    const field = Object.getOwnPropertyDescriptor(value, name)
    const part = field?.get ? undefined : printValue(field?.value, maxLength - text.length, depth + 1)
    if (part === undefined || text.length > maxLength) return undefined
    text += isList ? `${part},` : `${name}=${part},`
  }
  return `${text}]`
}
