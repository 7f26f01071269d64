/** How fingerprints are hashed, and which fingerprints and values of a keyed transaction cause a warning. */
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { runInNewContext } from 'node:vm'
import { decodePayload, type OwnerName } from '@verdict/protocol'
import { Exclude, Expose, instanceToPlain, Transform } from 'class-transformer'
import fc from 'fast-check'
import pg from 'pg'
import { beforeEach, expect, test, vi } from 'vitest'
import { hashOf } from '../../packages/client/src/keys/hash.ts'
import { readKey } from '../../packages/client/src/keys/request-key.ts'
import { encodeStoredValue } from '../../packages/client/src/keys/stored-value.ts'

const warnings = vi.hoisted((): string[] => [])
vi.mock('../../packages/protocol/src/warning.ts', async (original) => ({
  ...(await original<object>()),
  warnOnce: (message: string) => warnings.push(message),
}))
beforeEach(() => void warnings.splice(0))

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

test('random fingerprints have the hashes of 0.8.0', () => {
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
  fc.assert(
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
  const parts = [{}, new EmptyBody(), new Row(1), new Date(), Buffer.alloc(0), form('a'), new Headers(), { pipe: 1 }]
  for (const fingerprint of [...parts, parts, undefined]) expect(hash(fingerprint)).toBe(releasedHash(fingerprint))
})

test('a fingerprint with a file or a cycle is refused', () => {
  const cycle: unknown[] = []
  cycle.push({ cycle })
  expect(() => hash(cycle)).toThrow('It contains itself')
  expect(() => hash(form(new Blob(['a'])))).toThrow('Pass its bytes')
})

const ask = 'console.log(String(keys.serializerRulesOf(class {}.prototype) !== undefined))'

function decorated(decorator: PropertyDecorator): object {
  class Base extends Row {}
  decorator(Base.prototype, 'field')
  return new (class User extends Base {})('secret')
}

function withJson(convert: (user: object) => unknown): object {
  const user = decorated(Exclude())
  Object.getPrototypeOf(user).toJSON = () => convert(user)
  return user
}

const resultOf = (row: object): object =>
  Object.assign(new pg.Result('', pg.types), { rows: [row], _parsers: [String] })

test.each<[string, unknown]>([
  ['User.*@Exclude', decorated(Exclude())],
  ['User.*decorators', { users: [decorated(Expose({ name: 'other' }))] }],
  ['User.*decorators', new Row(decorated(Transform(() => '***')))],
  ['Money.*getters', new Map([['secret', new Set([new Money()])]])],
  ['Response.*methods', new Response('secret')],
  ['User.*@Exclude', { toJSON: () => ({ items: [decorated(Exclude())] }) }],
  ['User.*@Exclude', withJson((user) => ({ ...user }))],
  ['Row.*Date', new Row({ at: [new Date()] })],
  ['Row.*BigInt', new Row(1n)],
  ['Row.*Set', new Row(new Set())],
  ['Row.*Function', new Row(() => 1)],
  ['Money.*getters', resultOf({ amount: new Money() })],
  ['Row.*Date', new Row(resultOf({ at: new Date() }))],
  ['Array.*fields', Object.assign([], { count: 1 })],
])('a value that a replay changes causes the warning %s', (pattern, value) => {
  encodeStoredValue(value)
  expect(warnings).toEqual([expect.stringMatching(`${pattern}.*inside the callback`)])
  expect(String(warnings)).not.toContain('secret')
})

test.each<[string, unknown]>([
  ['plain data', { at: new Date(), cents: 1n, tags: new Set([Buffer.alloc(1)]), bare: Object.create(null) }],
  ["data of a test runner's sandbox", runInNewContext('({ list: [new Date()], get total() { return 1 } })')],
  ['a class with only JSON fields', new Row([new Row(), { id: 1 }])],
  ['a converted entity', instanceToPlain(decorated(Exclude()))],
  ['a result of pg with only JSON values', resultOf({ id: 1 })],
  ['a result of pg with a timestamp', resultOf({ at: new Date() })],
  ['an object with toJSON', { total: { toJSON: () => '1.50' } }],
  ['an entity whose toJSON applies its decorators', withJson(instanceToPlain)],
])('%s is stored without a warning', (_, value) => {
  encodeStoredValue(value)
  expect(warnings).toEqual([])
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
