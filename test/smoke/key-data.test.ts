/** How fingerprints are hashed, which ones are refused, and what a replay restores of a value. */
import 'reflect-metadata'
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { inspect } from 'node:util'
import { runInNewContext } from 'node:vm'
import { decodePayload, type OwnerName } from '@verdict/protocol'
import { Exclude, Expose, instanceToPlain, Transform, Type } from 'class-transformer'
import * as fc from 'fast-check'
import pg from 'pg'
import { expect, test } from 'vitest'
import { hashOf } from '../../packages/client/src/keys/hash.ts'
import { readKey } from '../../packages/client/src/keys/request-key.ts'
import { decodeStoredValue, encodeStoredValue } from '../../packages/client/src/keys/stored-value.ts'

const hash = (fingerprint: unknown): string =>
  readKey('orders' as OwnerName, { idempotencyKey: 'k', fingerprint }).fingerprint

/** The algorithm of 0.8.0. */
function releasedHash(fingerprint: unknown): string {
  const text = JSON.stringify(['k', fingerprint], (_, value: unknown) => {
    if (typeof value === 'bigint') return `${value}n`
    if (typeof value !== 'object' || value === null || Array.isArray(value)) return value
    if (Object.prototype.toString.call(value) === '[object ArrayBuffer]')
      return [...new Uint8Array(value as ArrayBuffer)]
    if (Symbol.iterator in value) return [...(value as Iterable<unknown>)]
    return Object.fromEntries(Object.entries(value).toSorted(([one], [other]) => (one < other ? -1 : 1)))
  })
  return createHash('sha256').update(text).digest('hex')
}

function runNode(file: string, program: string, ...flags: readonly string[]): string {
  const url = new URL(`../../packages/client/src/keys/${file}`, import.meta.url)
  const text = `import * as keys from '${url.href}'\n${program}`
  return execFileSync(process.execPath, [...flags, '--conditions=@verdict/source', '--no-warnings', '-e', text], {
    encoding: 'utf8',
  })
}

class Row {
  readonly field: unknown
  constructor(field?: unknown) {
    this.field = field
  }
}

class Money {
  readonly currency = 'EUR'
  readonly #cents = 1
  get cents(): number {
    return this.#cents
  }
}

const request = (): Request => new Request('http://127.0.0.1/', { method: 'POST', body: '1' })

function form(value: string | Blob): FormData {
  const data = new FormData()
  data.set('field', value)
  return data
}

test('random fingerprints have the hashes of 0.8.0', async () => {
  const key = fc.oneof(fc.string(), fc.constantFrom('9', '10', '-1', '__proto__', 'toJSON', 'constructor', '\ud83d'))
  const odd = [
    () => 1,
    Symbol('a'),
    { toJSON: (name: unknown) => [name] },
    { toJSON: () => undefined },
    { toJSON: () => Buffer.from('a') },
    Object.assign(Buffer.from('a'), { toJSON: () => 'custom' }),
    Buffer.alloc(8_193, 'abc'),
    new Uint8Array(8_192),
    BigInt64Array.of(1n),
    new SharedArrayBuffer(1),
    new Money(),
    new Row(new Date(0)),
    '😀'.repeat(5_000),
  ]
  const bytes = fc.uint8Array().chain((one) => fc.constantFrom<unknown>(Buffer.from(one).subarray(1), one.buffer))
  const values = [
    fc.string({ unit: 'binary' }),
    fc.double(),
    fc.constantFrom(null, undefined, true),
    bytes,
    fc.nat(odd.length - 1).map((n) => odd[n]),
  ]
  const anything = fc.anything({
    key,
    values,
    maxDepth: 3,
    withBigInt: true,
    withBoxedValues: true,
    withDate: true,
    withMap: true,
    withSet: true,
    withNullPrototype: true,
    withSparseArray: true,
    withTypedArray: true,
  })
  await fc.assert(
    fc.property(anything, (value) => hashOf(['k', value]) === releasedHash(value)),
    { seed: Number(process.env['SEED'] ?? 1), numRuns: 1_000 },
  )
  expect(hashOf(['k', [odd, odd]])).toBe(releasedHash([odd, odd]))
})

test('10 MiB are hashed in a heap of 32 MB', () => {
  const program = 'console.log(keys.hashOf([{ upload: Buffer.alloc(10 * 2 ** 20, 200) }]))'
  expect(runNode('hash.ts', program, '--max-old-space-size=32')).toMatch(/^[\da-f]{64}\n$/)
})

test.each<[string, () => unknown]>([
  ['a stream', () => request().body],
  ['a stream', () => ({ files: [Readable.from(['a'])] })],
  ['a promise', () => new Map([['body', new Row(request().json())]])],
  ['a function', () => request],
  ['an iterator', () => form('a').entries()],
  ['an instance of Request', request],
  ['an instance of DataView', () => new DataView(new ArrayBuffer(1))],
  ['an instance of Money', () => ({ amount: new Money() })],
])('a fingerprint with %s is refused', (what, create) => {
  expect(() => hash(create())).toThrow(what)
})

test('a fingerprint that can be compared is accepted, and has the hash of 0.8.0', () => {
  class EmptyBody {
    validate(): boolean {
      return true
    }
  }
  // The data classes of Effect have such a method.
  class Pipeable extends Row {
    pipe(): void {}
  }
  const parts = [
    {},
    new EmptyBody(),
    new Row(1),
    new Pipeable(1),
    new Date(),
    Buffer.alloc(0),
    form('a'),
    new Headers(),
    { pipe: 1 },
  ]
  for (const fingerprint of [...parts, parts, undefined]) expect(hash(fingerprint)).toBe(releasedHash(fingerprint))
})

test('a fingerprint with a file or a cycle is refused', () => {
  const cycle: unknown[] = []
  cycle.push({ cycle })
  expect(() => hash(cycle)).toThrow('It contains itself')
  expect(() => hash(form(new Blob(['a'])))).toThrow('Pass its bytes')
})

const ask = 'console.log(String(new keys.SerializerRules().areHidden))'

const replayOf = (value: unknown): unknown => decodeStoredValue(encodeStoredValue(value))

class Voucher {
  readonly #code = 'secret'
  get code(): string {
    return this.#code
  }
}

let classes = 0

/** Returns an instance of a new class, whose `field` is a secret with this decorator. */
function decorated(decorator: PropertyDecorator, name = `User${++classes}`): Row {
  const type = Object.defineProperty(class extends Row {}, 'name', { value: name })
  decorator(type.prototype, 'field')
  return Object.assign(new (class extends type {})('secret'), { id: 7n, at: new Date(0) })
}

function withJson(convert: (user: object) => unknown): object {
  const user = decorated(Exclude())
  Object.getPrototypeOf(user).toJSON = () => convert(user)
  return user
}

const resultOf = (row: object): object =>
  Object.assign(new pg.Result('', pg.types), { rows: [row], _parsers: [String] })

const userClass = decorated(Exclude()).constructor
const userType = Type(() => userClass)

test.each<[string, unknown]>([
  ['an excluded field', decorated(Exclude())],
  ['a field of a group', { users: [decorated(Expose({ groups: ['admin'] }))] }],
  ['a masked field', new Row(decorated(Transform(() => '***')))],
  ['a plain field with a type', Object.assign(decorated(userType), { field: { field: 'secret' } })],
  ['an entity in a collection', new Map([['users', new Set([decorated(Exclude())])]])],
  ['an entity of a minified class', decorated(Exclude(), 'a')],
  ['an entity whose toJSON has all fields', withJson((user) => ({ ...user }))],
  ['an entity whose toJSON applies its decorators', withJson(instanceToPlain)],
])('the replay of %s is serialized like the first value', (_, value) => {
  const replay = instanceToPlain(replayOf(value))
  expect(replay).toEqual(instanceToPlain(value))
  expect(inspect(replay, { depth: null })).not.toContain('secret')
})

test('@Exclude() on a class applies to its replay, and not to that of a subclass', () => {
  class Hidden extends Row {}
  class Shown extends Hidden {}
  Exclude()(Hidden)
  const value = [new Hidden('secret'), new Shown('public')]
  expect(instanceToPlain(value)).toEqual([{}, { field: 'public' }])
  expect(instanceToPlain(replayOf(value))).toEqual([{}, { field: 'public' }])
})

test('the fields of an instance keep their types', () => {
  const field = { at: [new Date()], cents: 1n, tags: new Set([Buffer.alloc(1)]) }
  expect(replayOf(new Row(field))).toStrictEqual({ field })
})

class ZonedDate extends Date {
  override toISOString(): string {
    return '1970-01-01T09:00:00.000+09:00'
  }
}

test.each<[string, unknown, unknown]>([
  ['a function or a promise in an instance', new Row([() => 1, Promise.resolve()]), { field: [undefined, {}] }],
  ['a large bigint in an instance', new Row(2n ** 64n), { field: '18446744073709551616' }],
  ['a Map with numbers as keys in an instance', new Row(new Map([[1, 2]])), { field: {} }],
  ['a date with a time zone in an instance', new Row(new ZonedDate(0)), { field: '1970-01-01T09:00:00.000+09:00' }],
  ['a decimal', { total: Object.assign(new Money(), { toJSON: () => '1.50' }) }, { total: '1.50' }],
  ["data of a test runner's sandbox", runInNewContext('({ get total() { return 1 } })'), { total: 1 }],
  ['a body that imitates the mark of a class', { '(class) User1': null }, { '(class) User1': null }],
])('%s is stored as in JSON', (_, value, replay) => {
  expect(replayOf(value)).toStrictEqual(replay)
})

test.each<[string, () => unknown]>([
  ['Response without public fields', () => new Response('secret')],
  ['Voucher without public fields', () => ({ gift: new Voucher() })],
  ['several classes are named Twin', () => [decorated(Exclude(), 'Twin'), decorated(Expose(), 'Twin')]],
])('a value is refused with: %s', (message, create) => {
  expect(() => encodeStoredValue(create())).toThrow(message)
})

test('a replay that cannot find its class reports the commit, and shows no field', () => {
  const user = decorated(Exclude())
  const stored = encodeStoredValue(user)
  Object.defineProperty(Object.getPrototypeOf(user.constructor), 'name', { value: 'Renamed' })
  expect(() => decodeStoredValue(stored)).toThrow(expect.objectContaining({ code: 'idempotency-key-committed' }))
})

test('in a bundle, a process restores the classes that it has stored, and no others', () => {
  const start = 'Reflect.getMetadata = () => {}; class User { hash = 1 }'
  const store = `const stored = keys.encodeStoredValue(new User()); console.log(String(keys.decodeStoredValue(stored) instanceof User), String([...stored]))`
  const [isRestored, bytes] = runNode('stored-value.ts', `${start}; ${store}`).trim().split(' ')
  const replay = `try { keys.decodeStoredValue(Uint8Array.of(${bytes})) } catch (error) { console.log(error.code) }`
  expect([isRestored, runNode('stored-value.ts', `${start}; ${replay}`)]).toEqual([
    'true',
    'idempotency-key-committed\n',
  ])
})

test('a release that does not restore classes finds only the JSON of the fields', () => {
  const user = Object.assign(decorated(Exclude()), { id: 7 })
  expect(JSON.stringify(decodePayload(encodeStoredValue(user), 'The value'))).toBe(JSON.stringify(user))
})

test('the replay of a result of pg has the same rows and the same JSON', () => {
  const result = resultOf({ at: new Date(), bytes: Buffer.from('a') })
  const replay = decodePayload(encodeStoredValue(result), 'The value')
  expect(JSON.stringify(replay)).toBe(JSON.stringify(result))
  expect(replay).toMatchObject({ rows: [{ at: expect.any(Date) }] })
})

test.for([
  ['this._excludeMetadatas=new Map', 'true'],
  ['import("./chunk.js")', 'true'],
  ['class User {}', 'false'],
] as const)('if the entry point contains %s, any class may have decorators: %s', ([code, expected]) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-bundle-'))
  writeFileSync(join(folder.path, 'main.mjs'), code)
  writeFileSync(join(folder.path, 'chunk.js'), 'this._excludeMetadatas = new Map()')
  const program = `process.argv[1] = ${JSON.stringify(join(folder.path, 'main.mjs'))}; ${ask}`
  expect(runNode('classes.ts', program).trim()).toBe(expected)
})

test('any class may have decorators if reflect-metadata is bundled', () => {
  expect(runNode('classes.ts', `${ask}; Reflect.getMetadata = () => {}; ${ask}`)).toBe('false\ntrue\n')
})
