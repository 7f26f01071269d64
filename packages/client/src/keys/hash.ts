import { createHash } from 'node:crypto'
import { types } from 'node:util'

/** How many characters, or elements of a typed array, are hashed at a time. */
const pieceLength = 8_192

/**
 * Returns the SHA-256 of a value's JSON, without building that text. Fields are sorted, and iterables such as a `Map`
 * become arrays. The hashes are stored, so the text must never change.
 * @param visit receives each object before its contents are read
 */
export function hashOf(root: readonly unknown[], visit?: (part: object) => void): string {
  const hash = createHash('sha256')
  const parents = new Set<object>()
  let pending = ''

  function write(text: string): undefined {
    pending += text
    if (pending.length < pieceLength) return
    hash.update(pending)
    pending = ''
  }

  function writeNumbers(numbers: NodeJS.TypedArray): undefined {
    write('[')
    for (let at = 0; at < numbers.length; at += pieceLength)
      write((at > 0 ? ',' : '') + JSON.stringify([...numbers.subarray(at, at + pieceLength)]).slice(1, -1))
    write(']')
  }

  function writeValue(value: unknown): undefined {
    if (typeof value !== 'object' || value === null)
      return write(isOmitted(value) ? 'null' : JSON.stringify(typeof value === 'bigint' ? `${value}n` : value))
    if (types.isArrayBuffer(value)) return writeNumbers(new Uint8Array(value))
    if (types.isTypedArray(value) && typeof value[0] === 'number') return writeNumbers(value)
    if (parents.has(value)) throw new Error('It contains itself.')
    visit?.(value)
    parents.add(value)
    const isList = Symbol.iterator in value
    let count = 0
    write(isList ? '[' : '{')
    for (const [name, given] of entriesOf(value)) {
      const part = afterToJson(given, name)
      if (!isList && isOmitted(part)) continue
      write((count++ > 0 ? ',' : '') + (isList ? '' : `${JSON.stringify(name)}:`))
      writeValue(part)
    }
    write(isList ? ']' : '}')
    parents.delete(value)
  }

  writeValue(root)
  return hash.update(pending).digest('hex')
}

function entriesOf(value: object): Iterable<[string | number, unknown]> {
  if (Symbol.iterator in value) return (Array.isArray(value) ? value : [...(value as Iterable<unknown>)]).entries()
  // The detour through an object puts names such as '9' and '10' first, in numeric order.
  return Object.entries(Object.fromEntries(Object.entries(value).toSorted(([one], [other]) => (one < other ? -1 : 1))))
}

function afterToJson(value: unknown, name: string | number): unknown {
  const toJson = Object(value) === value || typeof value === 'bigint' ? Object(value).toJSON : undefined
  // The method of Buffer would copy the bytes into an array of numbers. An application may have replaced it.
  if (Buffer.isBuffer(value) && JSON.stringify(toJson?.call(value.subarray(0, 0))) === '{"type":"Buffer","data":[]}')
    return { type: 'Buffer', data: new Uint8Array(value.buffer, value.byteOffset, value.length) }
  return typeof toJson === 'function' ? toJson.call(value, String(name)) : value
}

function isOmitted(value: unknown): boolean {
  return value === undefined || typeof value === 'function' || typeof value === 'symbol'
}
