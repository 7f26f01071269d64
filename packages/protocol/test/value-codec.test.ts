import { Readable } from 'node:stream'
import { decodePayload, encodePayload } from '@verdict/protocol'
import * as fc from 'fast-check'
import { Packr } from 'msgpackr'
import { describe, expect, test } from 'vitest'
import { anyValue, promised, Stuck, scramble } from './any-value.ts'

/** As 0.1.0 writes and reads data. */
const released = new Packr({ useRecords: false, mapsAsObjects: true })
const bytesOf = (value: unknown): Uint8Array => new Uint8Array(encodePayload(value, 'it'))
const read = (bytes: Uint8Array): unknown => decodePayload(bytes as never, 'it')

class Money {
  readonly cents: number
  readonly format = (): string => `${this.cents}`
  constructor(cents: number) {
    this.cents = cents
  }
}

/** One of which no request has set a field: compilers for older targets define none beforehand. */
class Filter {
  declare readonly page?: number
  get isFirst(): boolean {
    return (this.page ?? 1) === 1
  }
  #asText(): string {
    return `#${this.page}`
  }
  toString(): string {
    return this.#asText()
  }
}

const data = fc.anything({
  maxDepth: 4,
  withDate: true,
  withBigInt: false,
  withMap: false,
  withSet: false,
  withTypedArray: false,
  withNullPrototype: false,
  key: fc.string().filter((key) => key !== '__proto__'),
  values: [
    fc.string({ unit: 'binary' }),
    fc.string({ maxLength: 400 }),
    fc.integer(),
    fc.maxSafeInteger(),
    fc.double(),
    fc.bigInt({ min: -(2n ** 63n), max: 2n ** 64n - 1n }),
    fc.date({ noInvalidDate: true }),
    fc.constantFrom(
      null,
      undefined,
      true,
      false,
      0,
      127,
      128,
      255,
      256,
      65_535,
      65_536,
      2 ** 32 - 1,
      2 ** 32,
      -32,
      -33,
      -129,
    ),
    fc.uint8Array({ maxLength: 300 }).map((bytes) => Buffer.from(bytes)),
  ],
})

describe('data', () => {
  test('is written as 0.1.0 writes it, and read as it is', async () => {
    await fc.assert(
      fc.property(data, (value) => {
        const bytes = bytesOf(value)
        expect(read(bytes)).toEqual(value)
        if (!containsMinusZero(value)) expect(Buffer.from(bytes)).toEqual(Buffer.from(released.pack(value)))
      }),
      { numRuns: 500 },
    )
  })

  test.each(['', '\x7f', '\x80', 'café', 'x'.repeat(31), 'x'.repeat(32), `${'x'.repeat(30)}é`])(
    'with the short text %j is written as 0.1.0 writes it',
    (text) => {
      const value = Array.from({ length: 20 }, () => ({ [text]: text }))
      expect(Buffer.from(bytesOf(value))).toEqual(Buffer.from(released.pack(value)))
    },
  )
})

function containsMinusZero(value: unknown): boolean {
  if (Object.is(value, -0)) return true
  return (
    typeof value === 'object' &&
    value !== null &&
    !ArrayBuffer.isView(value) &&
    Object.values(value).some(containsMinusZero)
  )
}

describe('every kind of value', () => {
  test('arrives as its type promises, or is refused with its path', async () => {
    await fc.assert(
      fc.property(anyValue, (sample) => {
        const expected = promised(sample)
        if (expected instanceof Stuck) {
          const path = expected.path.replace(/^\./, '') || 'it'
          expect(() => bytesOf(sample.make())).toThrow(`it cannot be sent: ${path} is `)
        } else expect(read(bytesOf(sample.make()))).toStrictEqual(expected)
      }),
      { numRuns: 1_000 },
    )
  })

  test('shares no memory with what it was read from', async () => {
    await fc.assert(
      fc.property(anyValue, (sample) => {
        const expected = promised(sample)
        fc.pre(!(expected instanceof Stuck))
        const bytes = bytesOf(sample.make())
        scramble(read(bytes))
        expect(read(bytes)).toStrictEqual(expected)
      }),
      { numRuns: 300 },
    )
  })
})

/** What is given, how it arrives, and what 0.1.0 makes of it. */
const carried: readonly [string, unknown, unknown, unknown][] = [
  ['a Buffer', Buffer.from('hello'), Buffer.from('hello'), new Uint8Array(Buffer.from('hello'))],
  ['a Uint8Array', new Uint8Array([1, 2]), new Uint8Array([1, 2]), new Uint8Array([1, 2])],
  ['a Date', new Date(1_700_000_000_123), new Date(1_700_000_000_123), new Date(1_700_000_000_123)],
  ['a Date before 1970', new Date(-1), new Date(-1), new Date(-1)],
  ['a bigint', 2n ** 63n, 2n ** 63n, 2n ** 63n],
  ['a small bigint', -5n, -5n, -5n],
  ['nothing', undefined, undefined, undefined],
  ['a field that is undefined', { a: undefined }, { a: undefined }, { a: undefined }],
  ['a Map', new Map([['a', new Map([['b', 1]])]]), new Map([['a', new Map([['b', 1]])]]), { a: { b: 1 } }],
  ['a Set', new Set([1, new Set(['b'])]), new Set([1, new Set(['b'])]), [1, ['b']]],
  ['what has toJSON', new URL('http://a.test/b'), 'http://a.test/b', 'http://a.test/b'],
  ['an instance of a class', new Money(5), { cents: 5, format: undefined }, { cents: 5, format: undefined }],
  ['an instance without data', new Filter(), {}, {}],
]

describe.each(carried)('%s', (_, value, arrived, earlier) => {
  test('arrives as its type promises', () => {
    expect(read(bytesOf({ deep: [value] }))).toStrictEqual({ deep: [arrived] })
  })

  test('is read by 0.1.0 as before', () => {
    const bytes = bytesOf({ deep: [value] })
    const found = released.unpack(bytes) as { deep: unknown[] }
    expect(found).toEqual({ deep: [earlier] })
  })

  test('is read as 0.1.0 wrote it', () => {
    const bytes = new Uint8Array(released.pack({ deep: [value] }))
    const found = read(bytes) as { deep: unknown[] }
    expect(Buffer.isBuffer(found.deep[0]) ? [new Uint8Array(found.deep[0])] : found.deep).toEqual([earlier])
  })
})

test('an object with many references is refused before it fills the memory', () => {
  let shared: object = { name: 'a' }
  for (let level = 0; level < 20; level += 1) shared = { left: shared, right: shared }
  expect(() => bytesOf(shared)).toThrow('it has more than 1048576 bytes, but the limit is 65536')
  expect(() => bytesOf(shared)).toThrow(expect.objectContaining({ code: 'payload-too-large' }))
})

/** An instance of a class that has nothing but a method. */
function withMethod(name: string): object {
  const Class = class {}
  Reflect.set(Class.prototype, name, () => 1)
  return new Class()
}

/** Entities as object-relational mappers load them. */
const author: { name: string; posts: unknown[] } = { name: 'secret', posts: [] }
author.posts.push({ text: 'a', author })

/** One that is written as a new object each time. */
class Post {
  readonly author = { posts: [this] }
  toJSON(): object {
    return { author: this.author }
  }
}

class Balance {
  readonly #cents = 5
  get cents(): number {
    return this.#cents
  }
}

test.each<[string, unknown, string]>([
  ['an invalid Date', { lines: [{ deliverBy: new Date('31.02.2026') }] }, 'lines[0].deliverBy is an invalid Date'],
  ['a function', { on: { done: () => 1 } }, 'on.done is a function'],
  ['a symbol', [Symbol('secret')], '[0] is a symbol'],
  ['a bigint beyond 64 bits', { 'a b': 2n ** 70n }, '["a b"] is a bigint of more than 64 bits: send it as a string'],
  ['a promise', { total: Promise.resolve('secret') }, 'total is a Promise: await it'],
  ['a query of Drizzle', { left: withMethod('then') }, 'left is a query or a promise that was not awaited: await it'],
  ['a query of Kysely', withMethod('execute'), 'it is a query that was not executed: await its execute()'],
  ['an error', { why: new Error('secret') }, 'why is an Error: throw it, or send its message'],
  ['other bytes', { a: new Float64Array(1) }, 'a is of the kind Float64Array: send its bytes as a Uint8Array'],
  ['a pattern', /secret/, 'it is of the kind RegExp'],
  ['keys that are no strings', { prices: new Map([[{}, 1]]) }, 'prices is a Map with keys that are not strings'],
  ['a value in a Map, whose keys are data', { prices: new Map([['secret', Symbol('x')]]) }, 'prices[0] is a symbol'],
  ['a member of a Set', { tags: new Set([Symbol('x')]) }, 'tags[0] is a symbol'],
  ['an entity that refers to itself', author, 'posts[0].author is a circular reference: send a key'],
  ['one with toJSON', { post: new Post() }, 'post.author.posts[0] is a circular reference'],
  [
    'the keys of a Map',
    { skus: new Map([['secret', 1]]).keys() },
    'skus is of the kind Map Iterator: send an array, as in',
  ],
  ['a generator', (function* () {})(), 'it is of the kind Generator: send an array, as in [...it]'],
  ['an iterable', { *[Symbol.iterator]() {} }, 'it is an iterable: send an array, as in [...it]'],
  ['a query string', { query: new URLSearchParams('secret') }, 'query is of the kind URLSearchParams: send an array'],
  ['a file', [new Blob(['secret'])], '[0] is of the kind Blob: send its bytes as a Uint8Array'],
  ['a stream', { file: Readable.from(['secret']) }, 'file is a stream: read it first'],
  [
    'private fields',
    { left: new Balance() },
    'left is an object with private fields only: send a plain object, or give',
  ],
  [
    'a field that changes prototypes',
    JSON.parse('{"a":{"__proto__":"secret"}}'),
    'a.__proto__ is a forbidden property name',
  ],
])('%s is refused with its path, and without its value', (_, value, expected) => {
  const encode = () => encodePayload(value, 'The arguments of orders.enter')
  expect(encode).toThrow(expected)
  expect(encode).toThrow(expect.objectContaining({ code: 'bad-payload' }))
  expect(encode).not.toThrow('secret')
})
