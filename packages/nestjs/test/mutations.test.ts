// `@UseTransaction` on the mutations of Apollo.
import 'reflect-metadata'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { ApolloDriver } from '@nestjs/apollo'
import {
  Args,
  createUnionType,
  Field,
  GraphQLModule,
  Int,
  Mutation,
  ObjectType,
  Parent,
  Query,
  ResolveField,
  Resolver,
  Scalar,
} from '@nestjs/graphql'
import { inTransaction } from '@verdict/client'
import { Decimal } from 'decimal.js'
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest'
import { UseTransaction } from '../src/index.ts'
import { idempotency, type Sending, Shop } from './shop.ts'

/** It is stored as its JSON. */
class Money {
  readonly #cents: number

  constructor(cents: number) {
    this.#cents = cents
  }

  toJSON(): string {
    return `${this.#cents}`
  }

  format(): string {
    return `$${this.#cents / 100}`
  }
}

@Scalar('Money', () => Money)
class MoneyScalar {
  serialize = (value: Money): string => value.format()
  parseValue = Number
  parseLiteral = Number
}

@Scalar('Exact', () => Decimal)
class DecimalScalar {
  serialize = (value: Decimal): string => value.toFixed(2)
  parseValue = Number
  parseLiteral = Number
}

@ObjectType()
class Receipt {
  readonly #secret = 'private'
  @Field(() => Int) id = 1
  @Field(() => Money, { nullable: true }) total: Money | undefined
  @Field(() => Decimal, { nullable: true }) exact: Decimal | undefined
  @Field(() => [Receipt], { nullable: true }) parts: readonly object[] | undefined

  @Field(() => String, { nullable: true })
  get number(): string {
    return `R-${this.id}`
  }

  @Field(() => String, { nullable: true })
  get hidden(): string {
    return this.#secret
  }

  @Field(() => Receipt, { nullable: true })
  get lazy(): Promise<Receipt> {
    return Promise.resolve(Object.assign(new Receipt(), { id: this.id + 1 }))
  }

  describe(): string {
    return `Receipt ${this.id}`
  }
}

@ObjectType()
class Decline {
  @Field(() => String) reason = 'No money.'
}

/** No registry lists this class, so only the process that has stored it can find it. */
class Unlisted {
  readonly id = 7
}

/** Like a row of an ORM, whose JSON differs from its members. */
class Row {
  readonly id = 8

  get number(): string {
    return 'of a row'
  }

  toJSON(): object {
    return { id: 'masked', hidden: 'only in JSON' }
  }
}

/** A class that a CommonJS module exports, like the results of Vendure. */
const { Exported }: { Exported: new () => object } = (() => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-classes-'))
  writeFileSync(join(folder.path, 'results.cjs'), 'exports.Exported = class Exported { id = 9 }')
  return createRequire(import.meta.url)(join(folder.path, 'results.cjs'))
})()

const Outcome = createUnionType({ name: 'Outcome', types: () => [Receipt, Decline] as const })
const ByClass = createUnionType({
  name: 'ByClass',
  types: () => [Receipt, Decline] as const,
  resolveType: (value) => (value instanceof Unlisted || value instanceof Exported ? 'Receipt' : 'Decline'),
})

const shop = new Shop()
let result: unknown
const pay = (): Promise<unknown> => shop.pay().then(() => result)

@Resolver(() => Receipt)
@UseTransaction({ idempotency })
class PaymentsResolver {
  @Query(() => Boolean)
  isInTransaction(): boolean {
    return inTransaction()
  }

  @Mutation(() => Int)
  pay(@Args('cents', { type: () => Int }) cents: number): Promise<number> {
    return shop.pay(cents)
  }

  @Mutation(() => Receipt)
  receipt(): unknown {
    return pay()
  }

  @Mutation(() => [Outcome])
  outcomes(): unknown {
    return pay()
  }

  @Mutation(() => ByClass)
  byClass(): unknown {
    return pay()
  }

  @ResolveField(() => String)
  text(@Parent() receipt: Receipt): string {
    return receipt.describe()
  }

  @ResolveField(() => String)
  rounded(@Parent() { price }: { price: Decimal }): string {
    return price.toFixed(2)
  }
}
// The compiler would emit these types.
Reflect.defineMetadata('design:paramtypes', [Number], PaymentsResolver.prototype, 'pay')

beforeAll(() => {
  const options = { driver: ApolloDriver, autoSchemaFile: true, includeStacktraceInErrorResponses: false }
  return shop.start({
    imports: [GraphQLModule.forRoot(options)],
    providers: [PaymentsResolver, MoneyScalar, DecimalScalar],
  })
})
beforeEach(() => void shop.paid())
afterAll(() => shop.stop())

const ask = async (query: string, sending: Sending = {}): Promise<unknown> =>
  (await shop.send('/graphql', { body: { query }, ...sending })).body

/** Expects that a mutation and its repeat both get this data, for one payment. */
async function expectTwice(query: string, data: object): Promise<void> {
  const key = crypto.randomUUID()
  for (const _ of ['first', 'repeat']) expect(await ask(query, { key })).toEqual({ data })
  expect(shop.paid()).toBe(10)
}

const failure = (message: string): object => ({ errors: [{ message: expect.stringContaining(message) }] })

test('a mutation needs a key, and a query has no transaction', async () => {
  expect(await ask('mutation { pay(cents: 1) }')).toMatchObject(failure('Idempotency-Key'))
  expect(await ask('{ isInTransaction }')).toEqual({ data: { isInTransaction: false } })
})

test('two aliases are two payments, and each is made once', async () => {
  const query = 'mutation { a: pay(cents: 10) b: pay(cents: 10) }'
  expect(await ask(query, { key: 'aliases' })).toEqual(await ask(query, { key: 'aliases' }))
  expect(shop.paid()).toBe(20)
})

test('a key is refused with other arguments, but not for another user', async () => {
  await ask('mutation { pay(cents: 10) }', { key: 'arguments' })
  expect(await ask('mutation { pay(cents: 11) }', { key: 'arguments' })).toMatchObject(failure('idempotency key'))
  await ask('mutation { pay(cents: 11) }', { key: 'arguments', headers: { 'x-user': 'ben' } })
  expect(shop.paid()).toBe(21)
})

test('a repeat has the getters, the private data, the lazy fields and the methods of an object type', async () => {
  result = Object.assign(new Receipt(), { parts: [new Receipt()] })
  await expectTwice(
    'mutation { receipt { number text lazy { number } parts { ...Part } } } fragment Part on Receipt { hidden }',
    { receipt: { number: 'R-1', text: 'Receipt 1', lazy: { number: 'R-2' }, parts: [{ hidden: 'private' }] } },
  )
})

test('a mutation may return entities that refer to each other', async () => {
  // So many objects have too many paths to follow each one.
  const all = Array.from({ length: 20 }, (_, id) => Object.assign(new Receipt(), { id }))
  for (const one of all) one.parts = all.filter((other) => other !== one)
  result = all[0]
  const partsOf = (id: number): number[] => [...all.keys()].filter((other) => other !== id)
  const parts = partsOf(0).map((id) => ({ parts: partsOf(id).map((inner) => ({ text: `Receipt ${inner}` })) }))
  await expectTwice('mutation { receipt { hidden parts { parts { text } } } }', {
    receipt: { hidden: 'private', parts },
  })
})

test('a field resolver of a repeat gets decimals, also inside the result of a getter', async () => {
  class Bill {
    readonly price = new Decimal('19.905')

    get lazy(): object {
      return { price: this.price.times(2) }
    }
  }
  result = new Bill()
  await expectTwice('mutation { receipt { rounded lazy { rounded } } }', {
    receipt: { rounded: '19.91', lazy: { rounded: '39.81' } },
  })
})

test('a repeat may select other fields', async () => {
  result = new Receipt()
  await ask('mutation { receipt { id } }', { key: 'selection' })
  const repeat = await ask('mutation { receipt { number } }', { key: 'selection' })
  expect(repeat).toEqual({ data: { receipt: { number: 'R-1' } } })
})

test('a repeat has the getters of a class that it cannot find', async () => {
  // This process remembers the first of two classes that it cannot tell apart.
  const withPrefix = (prefix: string): object =>
    new (class Prefixed {
      readonly id = 3

      get number(): string {
        return prefix + this.id
      }
    })()
  for (const key of ['first', 'second']) {
    result = withPrefix(key)
    await ask('mutation { receipt { id } }', { key })
    expect(await ask('mutation { receipt { number } }', { key })).toEqual({ data: { receipt: { number: `${key}3` } } })
  }
})

test('a repeat has the members of a row, and not its JSON', async () => {
  result = new Row()
  await expectTwice('mutation { receipt { id number hidden } }', {
    receipt: { id: 8, number: 'of a row', hidden: null },
  })
})

test('a repeat finds the members of a union by their classes', async () => {
  result = [new Decline(), new Receipt(), Object.assign(new Decline(), { toJSON: () => ({}) })]
  await expectTwice('mutation { outcomes { ... on Receipt { hidden } ... on Decline { reason } } }', {
    outcomes: [{ reason: 'No money.' }, { hidden: 'private' }, { reason: 'No money.' }],
  })
})

test('a repeat has a class that a CommonJS module exports', async () => {
  result = new Exported()
  await expectTwice('mutation { byClass { ... on Receipt { id } } }', { byClass: { id: 9 } })
})

test.each<[string, unknown, string, string]>([
  ['a scalar that needs its class', { total: new Money(5) }, 'receipt { total }', 'value.total is an object that'],
  [
    'a scalar that needs the class of a decimal, which a process may lack',
    { exact: new Decimal(5) },
    'receipt { exact }',
    'value.exact is an object that',
  ],
  ['a type that needs an unlisted class', new Unlisted(), 'byClass { __typename }', 'only by its class'],
  ['a returned error', Object.assign(new Error('No.'), { id: 1 }), 'receipt { id }', 'Throw it instead'],
])('nothing commits if a repeat would differ because of %s', async (_, value, field, message) => {
  result = value
  expect(await ask(`mutation { ${field} }`, { key: crypto.randomUUID() })).toMatchObject(failure(message))
  expect(shop.paid()).toBe(0)
})

test('a field that a repeat would lack does no harm unless it is selected', async () => {
  result = { id: 1, total: new Money(5) }
  await expectTwice('mutation { receipt { id } }', { receipt: { id: 1 } })
})

test('a mutation is refused if Nest no longer marks resolvers in the same way', async () => {
  const key = 'graphql:resolver_type'
  for (const target of [PaymentsResolver, Reflect.get(PaymentsResolver.prototype, 'pay')]) {
    const value: unknown = Reflect.getMetadata(key, target)
    Reflect.deleteMetadata(key, target)
    onTestFinished(() => Reflect.defineMetadata(key, value, target))
  }
  expect(await ask('mutation { pay(cents: 1) }', { key: 'renamed' })).toMatchObject(failure('has changed internals'))
})
