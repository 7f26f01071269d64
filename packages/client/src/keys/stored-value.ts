import { types } from 'node:util'
import { describeError, encodePayload, type Payload } from '@verdict/protocol'
import { ClientError } from '../core/errors.ts'

/** Deeper values are probably cycles. */
const maxDepth = 100

/**
 * Encodes the value of a callback for later repeats (rule K5).
 * @throws ClientError `bad-value`
 */
export function encodeStoredValue(value: unknown): Payload {
  try {
    return encodePayload(withoutClasses(value, 0), 'The value')
  } catch (error) {
    const why = describeError(error).replace(/^.*?The value cannot be sent: /, '')
    const message = `The callback's value cannot be stored with its idempotency key, so return less, such as the id of the order: ${why}`
    throw new ClientError('bad-value', message)
  }
}

/** Replaces instances of classes, such as an ORM's entities, with their JSON. Other data keeps its types. */
function withoutClasses(value: unknown, depth: number): unknown {
  if (typeof value !== 'object' || value === null || types.isDate(value) || types.isUint8Array(value)) return value
  if (depth > maxDepth) throw new Error(`It contains itself, or has more than ${maxDepth} levels.`)
  const convert = (part: unknown): unknown => withoutClasses(part, depth + 1)
  const convertEntry = <Name>([name, part]: [Name, unknown]): [Name, unknown] => [name, convert(part)]
  if (Array.isArray(value)) return Array.from(value, convert)
  if (types.isSet(value)) return new Set(Array.from(value, convert))
  if (types.isMap(value)) return new Map(Array.from(value, convertEntry))
  // A test runner may have its own `Object`, so this counts the prototypes.
  const isPlain = Object.getPrototypeOf(Object.getPrototypeOf(value) ?? Object.prototype) === null
  if (!isPlain || typeof Reflect.get(value, 'toJSON') === 'function')
    return JSON.parse(
      JSON.stringify(value, (_, part: unknown) => (typeof part === 'bigint' ? `${part}` : part)) ?? 'null',
    )
  return Object.fromEntries(Object.entries(value).map(convertEntry))
}
