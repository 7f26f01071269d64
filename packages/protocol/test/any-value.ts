import { Readable } from 'node:stream'
import { runInThisContext } from 'node:vm'
import * as fc from 'fast-check'

/** The path of a value that cannot be sent, as an error names it: `.lines[0]`. */
export class Stuck {
  readonly path: string

  constructor(path: string) {
    this.path = path
  }
}

/** A value, and what the types promise of it at the other side. Both are made anew each time, and share nothing. */
export interface Sample {
  readonly make: () => unknown
  /**
   * `inInstance` of a class, functions are left behind.
   * @throws Stuck
   */
  readonly arrives: (inInstance: boolean) => unknown
}

/** What arrives of a sample; a Stuck where nothing does. */
export function promised({ arrives }: Sample): unknown {
  try {
    return arrives(false)
  } catch (error) {
    if (error instanceof Stuck) return error
    throw error
  }
}

function inside<T>(path: string, arrives: () => T): T {
  try {
    return arrives()
  } catch (error) {
    throw error instanceof Stuck ? new Stuck(`${path}${error.path}`) : error
  }
}

const asIs = fc
  .oneof(
    fc.string({ unit: 'binary' }),
    fc.double(),
    fc.maxSafeInteger(),
    fc.bigInt({ min: -(2n ** 63n), max: 2n ** 64n - 1n }),
    fc.constantFrom(null, undefined, true, false, -0),
  )
  .map((value): Sample => ({ make: () => value, arrives: () => value }))

const dates = fc.date({ noInvalidDate: true }).map((at): Sample => {
  const make = (): Date => new Date(at.getTime())
  return { make, arrives: make }
})

/** Windows on a larger memory, as programs often have them. */
const bytes = fc.tuple(fc.uint8Array({ maxLength: 100 }), fc.boolean()).map(([content, isBuffer]): Sample => {
  const make = (): Uint8Array => {
    const around = new Uint8Array([7, ...content, 7]).buffer
    return isBuffer ? Buffer.from(around, 1, content.length) : new Uint8Array(around, 1, content.length)
  }
  return { make, arrives: () => (isBuffer ? Buffer.from(content) : new Uint8Array(content)) }
})

class Secret {
  readonly #cents = 5
  get cents(): number {
    return this.#cents
  }
}

/** A private field as compilers write it for older targets. */
const notes = new WeakMap<object, number>()
class OlderSecret {
  constructor() {
    notes.set(this, 5)
  }
}

const circle: unknown[] = []
circle.push(circle)

async function* slowly(): AsyncGenerator<number> {
  yield 1
}

/** Everything else that JavaScript and Node have, or one of its kind. */
const stuck: Readonly<Record<string, () => unknown>> = {
  symbol: () => Symbol('a'),
  'large bigint': () => 2n ** 64n,
  'invalid Date': () => new Date(Number.NaN),
  promise: () => Promise.resolve(1),
  thenable: () => Object.create(Object.defineProperty({}, 'then', { value: () => 1 })),
  error: () => new Error('a'),
  pattern: () => /a/,
  'other bytes': () => new Float64Array(1),
  memory: () => new ArrayBuffer(1),
  'shared memory': () => new SharedArrayBuffer(1),
  'data view': () => new DataView(new ArrayBuffer(1)),
  'boxed text': () => Object('text'),
  'boxed number': () => Object(1),
  arguments: () => runInThisContext('(function () { return arguments })()'),
  'keys of a Map': () => new Map([['a', 1]]).keys(),
  'mapped iterator': () => runInThisContext('[1].values().map(String)'),
  generator: () => (function* () {})(),
  'async generator': () => slowly(),
  iterable: () => ({ *[Symbol.iterator]() {} }),
  'weak map': () => new WeakMap(),
  'weak set': () => new WeakSet(),
  'weak reference': () => new WeakRef({}),
  format: () => new Intl.NumberFormat(),
  'Map with other keys': () => new Map([[1, 1]]),
  URLSearchParams: () => new URLSearchParams('a=1'),
  Headers: () => new Headers({ a: '1' }),
  FormData: () => new FormData(),
  Blob: () => new Blob(['a']),
  Response: () => new Response('a'),
  'web stream': () => new ReadableStream(),
  stream: () => Readable.from(['a']),
  signal: () => AbortSignal.abort(),
  'private fields': () => new Secret(),
  'private fields for older targets': () => new OlderSecret(),
  'a list in itself': () => circle,
}

const refused = fc.constantFrom(...Object.entries(stuck)).map(([name, make]): Sample => {
  const path = name === 'a list in itself' ? '[0]' : ''
  return {
    make,
    arrives() {
      throw new Stuck(path)
    },
  }
})

const functions = fc.constant<Sample>({
  make: () => () => 1,
  arrives(inInstance) {
    if (inInstance) return undefined
    throw new Stuck('')
  },
})

const addresses = fc
  .constantFrom('http://a.test/', 'http://b.test/')
  .map((text): Sample => ({ make: () => new URL(text), arrives: () => text }))

const key = fc.constantFrom('a', 'b', 'lines', 'größe', '$ref')

type Fields = readonly (readonly [string, Sample])[]

/** An instance of a class: what is not in its public fields is its own affair. */
class Entity {
  readonly #changes = 0
  constructor(fields: object) {
    Object.assign(this, fields)
  }
  get changes(): number {
    return this.#changes
  }
}

const valuesOf = (fields: Fields): Record<string, unknown> =>
  Object.fromEntries(fields.map(([name, { make }]) => [name, make()]))

const arriving = (fields: Fields, inInstance: boolean): Record<string, unknown> =>
  Object.fromEntries(fields.map(([name, { arrives }]) => [name, inside(`.${name}`, () => arrives(inInstance))]))

function fieldsOf(child: fc.Arbitrary<Sample>, minLength: number): fc.Arbitrary<Fields> {
  return fc.uniqueArray(fc.tuple(key, child), { minLength, maxLength: 4, selector: ([name]) => name })
}

/** As a Set and a Map distinguish them. */
const distinct = (items: readonly Sample[]): readonly Sample[] => [
  ...new Map(items.map((item) => [item.make(), item])).values(),
]

const { any } = fc.letrec<{ any: Sample }>((tie) => {
  const child = tie('any')
  const children = fc.array(child, { maxLength: 4 })
  const list = (items: readonly Sample[], inInstance: boolean): unknown[] =>
    items.map(({ arrives }, path) => inside(`[${path}]`, () => arrives(inInstance)))
  return {
    any: fc.oneof(
      { maxDepth: 4, depthSize: 'small' },
      { weight: 8, arbitrary: asIs },
      { weight: 4, arbitrary: bytes },
      { weight: 2, arbitrary: dates },
      { weight: 1, arbitrary: addresses },
      { weight: 1, arbitrary: refused },
      { weight: 1, arbitrary: functions },
      {
        weight: 3,
        arbitrary: children.map((items) => ({
          make: () => items.map(({ make }) => make()),
          arrives: (inInstance: boolean) => list(items, inInstance),
        })),
      },
      {
        weight: 2,
        arbitrary: children.map(distinct).map((items) => ({
          make: () => new Set(items.map(({ make }) => make())),
          arrives: (inInstance: boolean) => new Set(list(items, inInstance)),
        })),
      },
      {
        weight: 2,
        arbitrary: fieldsOf(child, 0).map((entries) => ({
          make: () => new Map(entries.map(([name, { make }]) => [name, make()])),
          arrives(inInstance: boolean) {
            const values = list(
              entries.map(([, sample]) => sample),
              inInstance,
            )
            return new Map(entries.map(([name], path) => [name, values[path]]))
          },
        })),
      },
      {
        weight: 6,
        arbitrary: fieldsOf(child, 0).map((fields) => ({
          make: () => valuesOf(fields),
          arrives: (inInstance: boolean) => arriving(fields, inInstance),
        })),
      },
      {
        weight: 2,
        arbitrary: fieldsOf(child, 1).map((fields) => ({
          make: () => new Entity(valuesOf(fields)),
          arrives: () => arriving(fields, true),
        })),
      },
    ),
  }
})

/** Every kind of value that JavaScript has, inside each other. */
export const anyValue: fc.Arbitrary<Sample> = any

/** Changes whatever can be changed of a value, as a program may that goes on with it. */
export function scramble(value: unknown): void {
  if (typeof value !== 'object' || value === null || value === circle) return
  if (value instanceof Date) value.setTime(0)
  else if (value instanceof Uint8Array) new Uint8Array(value.buffer).fill(9)
  else if (value instanceof Map || value instanceof Set) {
    for (const one of value.values()) scramble(one)
    value.clear()
  } else if (Array.isArray(value)) {
    for (const one of value) scramble(one)
    value.push('changed')
  } else if (value instanceof Entity || Object.getPrototypeOf(value) === Object.prototype) {
    for (const one of Object.values(value)) scramble(one)
    Object.assign(value, { a: 'changed' })
  }
}
