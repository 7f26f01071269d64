/** How fingerprints are hashed, which ones are refused, and what a replay restores of a value. */
/// <reference lib="esnext.temporal" />
import 'reflect-metadata'
import { execFileSync } from 'node:child_process'
import { createHash, randomUUID } from 'node:crypto'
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
import { expect, test, vi } from 'vitest'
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

/** Like a Decimal, it is stored as its JSON, which lacks its methods. */
class Amount {
  toFixed(): string {
    return '1.50'
  }
  toJSON(): string {
    return '1.5'
  }
}

/** Returns an instance of a new class with these fields, members and decorators. */
function entity(fields: object, decorators: Record<string, PropertyDecorator>, members: object = {}): object {
  const { prototype } = Object.defineProperty(class {}, 'name', { value: `Entity${++classes}` })
  Object.defineProperties(prototype, Object.getOwnPropertyDescriptors(members))
  for (const [name, decorate] of Object.entries(decorators)) decorate(prototype, name)
  return Object.assign(Object.create(prototype), fields)
}

const copyFields = {
  toJSON(): object {
    return { ...this }
  },
}

const fixed = (): PropertyDecorator => Transform(({ value }) => value.toFixed())
const fixedForGroup: PropertyDecorator = (...field) => {
  for (const decorate of [fixed(), Expose({ groups: ['boss'] })]) decorate(...field)
}
const printed = Transform(({ value }) => JSON.stringify(value))
const random = Transform(() => randomUUID())
const typeOf = (example: object): PropertyDecorator => Type(() => example.constructor)

class Page {
  readonly items: readonly object[]
  constructor(...items: readonly object[]) {
    this.items = items
  }
  toJSON(): object {
    return { items: this.items.map((item) => ({ ...item })) }
  }
}

class Wallet {
  readonly id = 1
  readonly #cents = 150
  get total(): number {
    return this.#cents / 100
  }
}
Expose()(Wallet.prototype, 'total')

const exposedGetter = (field: unknown, read: (field: unknown) => unknown): object =>
  entity(
    { field },
    { field: Exclude(), shown: Expose() },
    {
      get shown(): unknown {
        return read(Reflect.get(this, 'field'))
      },
    },
  )

test.each<[string, object]>([
  ['toJSON and a mask', entity({ card: 'secret' }, { card: Transform(() => '***') }, copyFields)],
  ['toJSON and a group', entity({ card: 'secret' }, { card: Expose({ groups: ['admin'] }) }, copyFields)],
  ['toJSON and a renamed field', entity({ hash: 'secret' }, { hash: Exclude() }, { toJSON: () => ({ h: 'secret' }) })],
  ['a decimal that @Transform() prints', entity({ total: new Amount() }, { total: printed })],
  ['a getter that reads a field of a relation', exposedGetter(new Money(), (money) => Object(money).currency)],
  [
    'a getter that reads a date of Temporal',
    exposedGetter(Temporal.PlainDate.from('2027-03-01'), (at) => Object(at).day),
  ],
  ['a toJSON that keeps its entities', entity({ items: [decorated(Exclude())] }, {}, copyFields)],
])('a value with %s gives the same responses in a replay', (_, value) => {
  const replay = replayOf(value)
  expect(instanceToPlain(replay)).toEqual(instanceToPlain(value))
  expect(instanceToPlain(replay, { groups: ['admin'] })).toEqual(instanceToPlain(value, { groups: ['admin'] }))
  expect(inspect(instanceToPlain(replay), { depth: null })).not.toContain('secret')
})

test('the replay of a decorated instance has the JSON of its toJSON', () => {
  const value = entity({ hash: 'a' }, { hash: Exclude() }, { toJSON: () => ({ kind: 'user' }) })
  expect(JSON.stringify(replayOf(value))).toBe('{"kind":"user"}')
})

test.each<[string, object]>([
  ['a decimal in @Transform()', entity({ id: 1n, total: new Amount() }, { total: fixed() })],
  ['a decimal in the @Transform() of a group', entity({ total: new Amount() }, { total: fixedForGroup })],
  [
    'a decimal in plain data with @Type()',
    entity({ line: { total: new Amount() } }, { line: typeOf(entity({}, { total: fixed() })) }),
  ],
  ['a decimal in toJSON', entity({ total: new Amount() }, { hash: Exclude() }, { toJSON: fixedTotal })],
  ['a private field in a getter', new Wallet()],
  ['the toJSON of a subclass without decorators', inSubclass(decorated(Exclude()), { toJSON: () => ({}) })],
  ['the getter of a subclass without decorators', inSubclass(exposedGetter('secret', String), { shown: '***' })],
  ['a member of a relation in a getter', exposedGetter(new Money(), (money) => Object(money).cents)],
  ['a Map with numbers as keys in a getter', exposedGetter(new Map([[1, 5]]), (map) => Object(map).size)],
  [
    'a field that is not enumerable in a getter',
    exposedGetter(Object.defineProperty({}, 'cents', { value: 1 }), (price) => Object(price).cents),
  ],
  [
    'a decimal beside a random field',
    entity({ url: '', total: new Amount() }, { url: random, total: Transform(({ value }) => typeof value) }),
  ],
])('an instance is refused if its replay would differ: %s', (_, value) => {
  expect(() => encodeStoredValue({ value })).toThrow('uses something that a replay lacks')
})

/** Moves an instance to a new subclass with these members. */
function inSubclass(instance: object, members: object): object {
  const { prototype } = class extends (instance.constructor as new () => object) {}
  return Object.setPrototypeOf(instance, Object.defineProperties(prototype, Object.getOwnPropertyDescriptors(members)))
}

test('an instance is stored if no response uses the methods of its subclass', () => {
  const value = inSubclass(exposedGetter('a', String), { greet: () => 'Hello' })
  expect(instanceToPlain(replayOf(value))).toEqual({ shown: 'a' })
})

function fixedTotal(this: { readonly total: Amount }): object {
  return { total: this.total.toFixed() }
}

test.each<[string, object]>([
  ['an excluded field', decorated(Exclude())],
  ['a masked field', decorated(Transform(() => '***'))],
  ['a field that its own toJSON hides too', withJson(instanceToPlain)],
  ['an excluded field beside a random one', entity({ url: '', hash: 'secret' }, { url: random, hash: Exclude() })],
])('an object is refused if its toJSON copies an instance with %s', (_, item) => {
  expect(() => encodeStoredValue(new Page(item))).toThrow('Page whose toJSON could show the hidden fields')
})

test('an object is refused although an earlier one has shown its instance safely', () => {
  const user = decorated(Exclude())
  const safe = withToJson(new Row(user), () => ({ field: instanceToPlain(user) }))
  expect(() => encodeStoredValue([safe])).not.toThrow()
  expect(() => encodeStoredValue([safe, new Page(user)])).toThrow('Page whose toJSON could show the hidden fields')
})

test('an object that many rows share is searched for hidden fields once', () => {
  const readOptions = vi.fn<() => object>(() => ({}))
  const model = Object.defineProperty({}, 'options', { get: readOptions, enumerable: true })
  encodeStoredValue([1, 2, 3].map((id) => withToJson(new Row(model), () => ({ id }))))
  expect(readOptions).toHaveBeenCalledOnce()
})

test('an object whose toJSON has another shape is stored if its instances hide nothing', () => {
  const address = entity({ street: 'Main' }, { street: Transform(({ value }) => value.trim()) })
  const row = Object.assign(new Row(address), { toJSON: () => ({ address: { ...address } }) })
  expect(replayOf(row)).toStrictEqual({ address: { street: 'Main' } })
})

test('an instance is stored although one of its fields is random in each response', () => {
  const value = entity({ url: '', total: new Amount() }, { url: random, total: printed })
  expect(instanceToPlain(replayOf(value))).toEqual({ url: expect.any(String), total: '"1.5"' })
})

class Names extends Array<{ readonly name: string }> {
  /** The result of `map` has this method too. */
  toJSON(): unknown {
    return this.map(({ name }) => ({ name: `Dr ${name}` }))
  }
}

const doctor = { name: 'Who', hash: 'secret' }
const withToJson = <T extends object>(value: T, toJSON: (this: T) => unknown): T => inSubclass(value, { toJSON }) as T

test.each<[string, object]>([
  ['Array', Names.of(doctor)],
  ['Set', withToJson(new Set([doctor]), () => ['Who'])],
  ['Map', withToJson(new Map([['Who', doctor]]), () => ({ Who: 1 }))],
  ['Date', withToJson(new Date('1980-05-01'), () => '1980-05-01')],
  ['Uint8Array', withToJson(Uint8Array.of(1), () => '***')],
])('a subclass of %s replays as the result of its toJSON', (_, part) => {
  for (const value of [part, { part }, new Row(part), entity({ part }, { hash: Exclude() })]) {
    expect(JSON.stringify(replayOf(value))).toBe(JSON.stringify(value))
    expect(inspect(replayOf(value), { depth: null })).not.toContain('secret')
  }
})

test('a subclass keeps its built-in type if its JSON shows the same data', () => {
  const [at, user] = [new Date(0), decorated(Exclude())]
  const copies = withToJson([at], () => [at.toJSON()])
  const unloaded = withToJson(new Set([1]), () => expect.unreachable('not loaded'))
  const zoned = [new ZonedDate(0), withToJson(new Date(0), () => new ZonedDate(0).toJSON())]
  const replay = replayOf([inSubclass([at], { count: 1 }), copies, unloaded, zoned])
  expect(replay).toStrictEqual([[at], [at], new Set([1]), [at, at]])
  const users = withToJson([Object.assign(user, { id: 7 })], () => [copyFields.toJSON.call(user)])
  expect(instanceToPlain(replayOf(users))).toEqual([{ id: 7, at }])
})

test('a subclass of a built-in type is refused if neither its JSON nor its contents replay alike', () => {
  const user = decorated(Exclude())
  const page = withToJson([user], () => ({ items: [copyFields.toJSON.call(user)] }))
  expect(() => encodeStoredValue(page)).toThrow('whose toJSON could show the hidden fields')
  const tags = withToJson(new Set(['a']), () => ['a'])
  const counted = exposedGetter(tags, (set) => Object(set).size)
  expect(() => encodeStoredValue(counted)).toThrow('uses something that a replay lacks')
})

test('storing an instance calls no function in its fields', () => {
  const cancel = vi.fn<() => void>()
  const handlers = Object.assign(Object.create(null), { cancel })
  encodeStoredValue(entity({ total: new Amount(), handlers }, { total: printed }))
  expect(cancel).not.toHaveBeenCalled()
})

test.each<[string, () => unknown]>([
  ['a stream of Node', () => Readable.from(['a'])],
  ['a file with a stream', () => new Row(Readable.from(['a']))],
  ['a file with a web stream', () => new Row(request().body)],
])('%s is refused', (_, create) => {
  expect(() => encodeStoredValue(create())).toThrow('It contains a stream')
})

test.each([
  Temporal.Instant.from('2027-03-01T10:00:00.123456789Z'),
  Temporal.ZonedDateTime.from('2027-10-31T02:30+01:00[Europe/Berlin]'),
  Temporal.ZonedDateTime.from('1970-01-01T00:00[Africa/Monrovia]'),
  Temporal.PlainDate.from('2027-03-01[u-ca=hebrew]'),
  Temporal.PlainDateTime.from('2027-03-01T10:00'),
  Temporal.PlainTime.from('10:00'),
  Temporal.PlainYearMonth.from('2027-03'),
  Temporal.PlainMonthDay.from('02-29'),
  Temporal.Duration.from({ days: -1, minutes: -90 }),
])('%s of Temporal keeps its class and its value', (value) => {
  const replay = Object(replayOf([new Set([value]), new Map([['at', value]]), new Row(value)]))
  for (const one of [replayOf(value), ...replay[0], replay[1].get('at'), replay[2].field]) {
    expect(one).toBeInstanceOf(value.constructor)
    expect(String(one)).toBe(String(value))
  }
})

test('a duration keeps its units', () => {
  expect(replayOf(Temporal.Duration.from({ milliseconds: 1_500 }))).toMatchObject({ seconds: 0, milliseconds: 1_500 })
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

test('in a bundle, an invalid date of a library replays as null', () => {
  const start =
    'Reflect.getMetadata = () => {}; class Day { date = new Date(NaN); toJSON() { return this.date.toJSON() } }'
  const replay = 'console.log(JSON.stringify(keys.decodeStoredValue(keys.encodeStoredValue({ paidAt: new Day() }))))'
  expect(runNode('stored-value.ts', `${start}; ${replay}`)).toBe('{"paidAt":null}\n')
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
