import { types } from 'node:util'
import { isPlain, type Unsendable, whyNotEmpty, whyUnsendable } from './unsendable.ts'

// Users' data as MessagePack, byte for byte as 0.1.0 wrote and reads it. MessagePack has several lengths of header for
// the same value, and every reader accepts each. The longest header, where a shorter one would do, marks a type that
// the format does not have. Readers that do not know the marks get an object for a Map, a list for a Set, and bytes for
// bytes, as always.
const longMap = 0xdf // a Map; an object has a short one

const longArray = 0xdd // a Set; a list has a short one

const longBytes = 0xc6 // a Uint8Array; a Buffer has a short one

/** From this length on only the longest header fits, so it marks nothing. */
const longLength = 0x1_0000

/** Nesting of one value. Deeper data would exhaust the stack of its reader. */
const maxDepth = 64

const minInt64 = -(2n ** 63n)
const maxInt64 = 2n ** 63n - 1n
const maxUint64 = 2n ** 64n - 1n

const nanosecondsPerMs = 1_000_000

/** A value that cannot be encoded. The message has its path and its kind, and never the value. */
class ValueError extends Error {
  override readonly name = 'ValueError'
}

/** A value with more bytes than the limit. */
export class ValueTooLargeError extends Error {
  override readonly name = 'ValueTooLargeError'
}

/**
 * Encodes what can be decoded unchanged: null, undefined, booleans, numbers, strings, bigints of 64 bits, Dates,
 * Buffers and Uint8Arrays, and lists, Sets, objects and Maps (with strings as keys) of these. An object with `toJSON`
 * is encoded as its result, and an instance of another class as its own public fields. An object without public fields
 * that keeps data elsewhere (an iterator, a Blob, a class with private fields) is refused, since it would arrive empty.
 *
 * @param maxBytes to write. An object is written once for each reference to it: a few dozen nested references can take
 *   more than any memory has.
 * @throws ValueError, ValueTooLargeError
 */
export function encodeValue(
  value: unknown,
  deepest: number = maxDepth,
  maxBytes: number = Number.POSITIVE_INFINITY,
): Uint8Array {
  const writer = new Writer(deepest, maxBytes)
  writer.write(value, false)
  return writer.written()
}

/**
 * Decodes what `encodeValue` or 0.1.0 has written. The bytes must have been checked. The result shares no memory with
 * them.
 */
export function decodeValue(bytes: Uint8Array): unknown {
  return new Reader(bytes).read()
}

class Writer {
  readonly #deepest: number
  readonly #maxBytes: number
  readonly #path: (string | number)[] = []
  /** The objects that are being written, from the outermost in. */
  readonly #around: object[] = []
  #bytes = Buffer.allocUnsafe(256)
  #at = 0

  constructor(deepest: number, maxBytes: number) {
    this.#deepest = deepest
    this.#maxBytes = maxBytes
  }

  written(): Uint8Array {
    return new Uint8Array(this.#bytes.subarray(0, this.#at))
  }

  /**
   * @param inInstance whether the value belongs to an instance of a class: its functions are left out, as those of `pg`
   *   results.
   */
  write(value: unknown, inInstance: boolean): void {
    if (value === undefined || (inInstance && typeof value === 'function')) this.#word(0xd4, 0, 2)
    else if (value === null) this.#put(0xc0)
    else if (typeof value === 'boolean') this.#put(value ? 0xc3 : 0xc2)
    else if (typeof value === 'number') this.#number(value)
    else if (typeof value === 'bigint') this.#bigint(value)
    else if (typeof value === 'string') this.#string(value)
    else if (typeof value === 'object') this.#object(value, inInstance)
    else throw this.#refusal(`a ${typeof value}`)
  }

  #object(value: object, inInstance: boolean): void {
    if (types.isDate(value)) this.#date(value)
    else if (types.isUint8Array(value)) this.#buffer(value)
    else {
      if (this.#around.includes(value)) throw this.#refusal('a circular reference', 'send a key instead')
      this.#around.push(value)
      this.#members(value, inInstance)
      this.#around.pop()
    }
  }

  #members(value: object, inInstance: boolean): void {
    if (Array.isArray(value)) {
      this.#header(value.length, [0x90, undefined, 0xdc, longArray])
      this.#items(value, inInstance)
    } else if (types.isSet(value)) {
      this.#marked('Set', value.size, longArray)
      this.#items([...value], inInstance)
    } else if (types.isMap(value)) {
      this.#marked('Map', value.size, longMap)
      this.#entries([...value], inInstance)
    } else {
      const json = jsonOf(value)
      if (json === value) this.#fields(value, inInstance)
      else this.write(json, inInstance)
    }
  }

  #fields(value: object, inInstance: boolean): void {
    this.#assertNot(whyUnsendable(value))
    const fields = Object.keys(value)
    if (fields.length === 0) this.#assertNot(whyNotEmpty(value))
    const isInstance = inInstance || !isPlain(value)
    this.#header(fields.length, [undefined, undefined, 0xde, longMap])
    this.#checkDepth()
    for (const key of fields) this.#entry(key, key, (value as Record<string, unknown>)[key], isInstance)
  }

  #assertNot(unsendable: Unsendable | undefined): void {
    if (unsendable !== undefined) throw this.#refusal(unsendable.found, unsendable.advice)
  }

  #entries(entries: readonly (readonly [unknown, unknown])[], inInstance: boolean): void {
    this.#checkDepth()
    for (const [index, [key, value]] of entries.entries()) {
      if (typeof key !== 'string') throw this.#refusal('a Map with keys that are not strings')
      // The path has the index of an entry: the keys of a Map are data, which errors do not contain.
      this.#entry(key, index, value, inInstance)
    }
  }

  #entry(key: string, pathPart: string | number, value: unknown, inInstance: boolean): void {
    this.#path.push(pathPart)
    // Copying such an object field by field would change the prototype of the copy.
    if (key === '__proto__') throw this.#refusal('a forbidden property name')
    this.#string(key)
    this.write(value, inInstance)
    this.#path.pop()
  }

  #items(items: readonly unknown[], inInstance: boolean): void {
    this.#checkDepth()
    for (let index = 0; index < items.length; index += 1) {
      this.#path.push(index)
      this.write(items[index], inInstance)
      this.#path.pop()
    }
  }

  #checkDepth(): void {
    if (this.#path.length >= this.#deepest) throw this.#refusal(`nested deeper than ${this.#deepest} levels`)
  }

  #date(date: Date): void {
    const ms = date.getTime()
    if (Number.isNaN(ms)) throw this.#refusal('an invalid Date')
    const seconds = Math.floor(ms / 1000)
    const nanoseconds = (ms - seconds * 1000) * nanosecondsPerMs
    if (nanoseconds === 0 && seconds >= 0 && seconds < 2 ** 32) {
      this.#word(0xd6, 0xff, 1)
      this.#at = this.#room(4).writeUInt32BE(seconds, this.#at)
    } else if (seconds >= 0 && seconds < 2 ** 34) {
      this.#word(0xd7, 0xff, 1)
      this.#at = this.#room(8).writeBigUInt64BE((BigInt(nanoseconds) << 34n) | BigInt(seconds), this.#at)
    } else {
      this.#word(0xc7, (12 << 8) | 0xff, 2)
      this.#at = this.#room(12).writeUInt32BE(nanoseconds, this.#at)
      this.#at = this.#bytes.writeBigInt64BE(BigInt(seconds), this.#at)
    }
  }

  #buffer(bytes: Uint8Array): void {
    if (Buffer.isBuffer(bytes)) this.#header(bytes.length, [undefined, 0xc4, 0xc5, longBytes])
    else this.#word(longBytes, bytes.length)
    this.#room(bytes.length).set(bytes, this.#at)
    this.#at += bytes.length
  }

  #string(text: string): void {
    if (text.length < 0x20 && this.#shortAscii(text)) return
    const length = Buffer.byteLength(text)
    if (length < 0x20) this.#put(0xa0 | length)
    else this.#header(length, [undefined, 0xd9, 0xda, 0xdb])
    this.#at += this.#room(length).write(text, this.#at)
  }

  /** Writes a short text, unless it is not ASCII. This loop is faster than the two native calls of `#string`. */
  #shortAscii(text: string): boolean {
    const room = this.#room(1 + text.length)
    for (let index = 0; index < text.length; index += 1) {
      const code = text.charCodeAt(index)
      if (code > 0x7f) return false
      room[this.#at + 1 + index] = code
    }
    this.#put(0xa0 | text.length)
    this.#at += text.length
    return true
  }

  #number(value: number): void {
    const isWhole = Number.isInteger(value) && !Object.is(value, -0)
    if (!isWhole || value < -(2 ** 31) || value >= 2 ** 32) {
      this.#put(0xcb)
      this.#at = this.#room(8).writeDoubleBE(value, this.#at)
    } else if (value >= 0) {
      if (value < 0x80) this.#put(value)
      else if (value < 0x100) this.#word(0xcc, value, 1)
      else if (value < 0x1_0000) this.#word(0xcd, value, 2)
      else this.#word(0xce, value)
    } else if (value >= -0x20) this.#put(value & 0xff)
    else if (value >= -0x80) this.#word(0xd0, value & 0xff, 1)
    else if (value >= -0x8000) this.#word(0xd1, value & 0xffff, 2)
    else this.#word(0xd2, value >>> 0)
  }

  #bigint(value: bigint): void {
    if (value < minInt64 || value > maxUint64)
      throw this.#refusal('a bigint of more than 64 bits', 'send it as a string')
    this.#put(value > maxInt64 ? 0xcf : 0xd3)
    this.#at = this.#room(8).writeBigUInt64BE(BigInt.asUintN(64, value), this.#at)
  }

  /** Writes the shortest header for a length. Below 16 elements the length is in the token. */
  #header(length: number, [tiny, byte, short, long]: Headers): void {
    if (tiny !== undefined && length < 0x10) this.#put(tiny | length)
    else if (byte !== undefined && length < 0x100) this.#word(byte, length, 1)
    else if (short !== undefined && length < longLength) this.#word(short, length, 2)
    else this.#word(long, length)
  }

  /** Writes the longest header for a length that has a shorter one, as a mark. */
  #marked(kind: string, length: number, long: number): void {
    if (length >= longLength) throw this.#refusal(`a ${kind} of ${length}`, `at most ${longLength - 1} can be kept`)
    this.#word(long, length)
  }

  #word(token: number, word: number, width: 1 | 2 | 4 = 4): void {
    this.#put(token)
    this.#at = this.#room(width).writeUIntBE(word, this.#at, width)
  }

  #put(byte: number): void {
    this.#room(1)[this.#at] = byte
    this.#at += 1
  }

  #room(bytes: number): Buffer {
    if (this.#at + bytes > this.#bytes.length) {
      if (this.#at + bytes > this.#maxBytes) throw new ValueTooLargeError(`it has more than ${this.#maxBytes} bytes`)
      const larger = Buffer.allocUnsafe(Math.max(2 * this.#bytes.length, this.#at + bytes))
      larger.set(this.#bytes.subarray(0, this.#at))
      this.#bytes = larger
    }
    return this.#bytes
  }

  #refusal(found: string, advice?: string): ValueError {
    const path = describePath(this.#path)
    return new ValueError(`${path === '' ? 'it' : path} is ${found}${advice === undefined ? '' : `: ${advice}`}`)
  }
}

/** Tokens for a length below 16, 256 and 65,536, and for any. */
type Headers = readonly [tiny: number | undefined, byte: number | undefined, short: number | undefined, long: number]

/** The object that is encoded: the result of `toJSON`, if there is one. */
function jsonOf(value: object): unknown {
  return 'toJSON' in value && typeof value.toJSON === 'function' ? value.toJSON() : value
}

const maxPathLength = 200 // enough to find the value, also in a circle

/** The path of a value, as its author would write it: `lines[0].deliverBy`. */
function describePath(path: readonly (string | number)[]): string {
  const text = path
    .map((part) =>
      typeof part === 'string' && /^[\p{ID_Start}$_][\p{ID_Continue}$]*$/u.test(part)
        ? `.${part}`
        : `[${JSON.stringify(part)}]`,
    )
    .join('')
    .replace(/^\./, '')
  return text.length <= maxPathLength ? text : `${text.slice(0, maxPathLength)}…`
}

class Reader {
  readonly #bytes: Buffer
  #at = 0

  constructor(bytes: Uint8Array) {
    this.#bytes = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  }

  read(): unknown {
    const token = this.#unsigned(1)
    if (token <= 0x7f) return token
    if (token >= 0xe0) return token - 0x100
    if (token <= 0x8f) return this.#fields(token & 0x0f)
    if (token <= 0x9f) return this.#list(token & 0x0f)
    if (token <= 0xbf) return this.#string(token & 0x1f)
    switch (token) {
      case 0xc0:
        return null
      case 0xc2:
        return false
      case 0xc3:
        return true
      case 0xc4:
        return this.#buffer(this.#unsigned(1))
      case 0xc5:
        return this.#buffer(this.#unsigned(2))
      case longBytes: {
        const length = this.#unsigned(4)
        return length < longLength ? new Uint8Array(this.#view(length)) : this.#buffer(length)
      }
      case 0xca:
        return this.#bytes.readFloatBE(this.#skip(4))
      case 0xcb:
        return this.#bytes.readDoubleBE(this.#skip(8))
      case 0xcc:
        return this.#unsigned(1)
      case 0xcd:
        return this.#unsigned(2)
      case 0xce:
        return this.#unsigned(4)
      case 0xcf:
        return this.#bytes.readBigUInt64BE(this.#skip(8))
      case 0xd0:
        return this.#bytes.readInt8(this.#skip(1))
      case 0xd1:
        return this.#bytes.readInt16BE(this.#skip(2))
      case 0xd2:
        return this.#bytes.readInt32BE(this.#skip(4))
      case 0xd3:
        return this.#bytes.readBigInt64BE(this.#skip(8))
      case 0xd9:
        return this.#string(this.#unsigned(1))
      case 0xda:
        return this.#string(this.#unsigned(2))
      case 0xdb:
        return this.#string(this.#unsigned(4))
      case 0xdc:
        return this.#list(this.#unsigned(2))
      case longArray: {
        const length = this.#unsigned(4)
        return length < longLength ? new Set(this.#list(length)) : this.#list(length)
      }
      case 0xde:
        return this.#fields(this.#unsigned(2))
      case longMap: {
        const length = this.#unsigned(4)
        return length < longLength ? this.#map(length) : this.#fields(length)
      }
      default:
        return this.#extension(token)
    }
  }

  /** Reads `undefined`, or a timestamp in one of its three lengths. */
  #extension(token: number): Date | undefined {
    if (token === 0xd4) {
      const isDate = this.#unsigned(1) === 0xff // an invalid Date, as 0.1.0 stored it
      this.#skip(1)
      return isDate ? new Date(Number.NaN) : undefined
    }
    if (token === 0xd6) {
      this.#skip(1)
      return new Date(this.#unsigned(4) * 1000)
    }
    if (token === 0xd7) {
      this.#skip(1)
      const both = this.#bytes.readBigUInt64BE(this.#skip(8))
      return dateOf(Number(both & 0x3_ffff_ffffn), Number(both >> 34n))
    }
    this.#skip(2)
    const nanoseconds = this.#unsigned(4)
    return dateOf(Number(this.#bytes.readBigInt64BE(this.#skip(8))), nanoseconds)
  }

  #list(length: number): unknown[] {
    const list: unknown[] = []
    while (list.length < length) list.push(this.read())
    return list
  }

  #fields(length: number): Record<string, unknown> {
    const fields: Record<string, unknown> = {}
    for (let index = 0; index < length; index += 1) {
      const key = String(this.read())
      fields[key === '__proto__' ? '__proto_' : key] = this.read()
    }
    return fields
  }

  #map(length: number): Map<unknown, unknown> {
    const map = new Map<unknown, unknown>()
    for (let index = 0; index < length; index += 1) {
      const key = this.read()
      map.set(key, this.read())
    }
    return map
  }

  #string(length: number): string {
    const start = this.#skip(length)
    return this.#bytes.toString('utf8', start, start + length)
  }

  /** A Buffer that shares no memory. Programs read its `buffer`, which for a view would contain other data. */
  #buffer(length: number): Uint8Array {
    return Uint8Array.prototype.slice.call(this.#view(length)) // Buffer's own `slice` gives a view
  }

  #view(length: number): Buffer<ArrayBufferLike> {
    const start = this.#skip(length)
    return this.#bytes.subarray(start, start + length)
  }

  #unsigned(width: 1 | 2 | 4): number {
    return this.#bytes.readUIntBE(this.#skip(width), width)
  }

  /** Skips so many bytes. Returns the position where they begin. */
  #skip(length: number): number {
    const start = this.#at
    this.#at += length
    return start
  }
}

function dateOf(seconds: number, nanoseconds: number): Date {
  return new Date(seconds * 1000 + Math.floor(nanoseconds / nanosecondsPerMs))
}
