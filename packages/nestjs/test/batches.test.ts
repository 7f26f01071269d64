// The operations of a GraphQL batch share one `Idempotency-Key`.
import 'reflect-metadata'
import { ApolloDriver } from '@nestjs/apollo'
import { type CallHandler, type ExecutionContext, UseGuards, UseInterceptors } from '@nestjs/common'
import { Args, GraphQLModule, Int, Mutation, Query, Resolver } from '@nestjs/graphql'
import { finalize, mergeMap } from 'rxjs'
import { afterAll, beforeAll, beforeEach, expect, test, vi } from 'vitest'
import { UseTransaction } from '../src/index.ts'
import { idempotency, Shop } from './shop.ts'

const shop = new Shop()
const afterPayment = vi.fn<() => Promise<void>>()
/** The mutation for this amount passes its guard only after another mutation has ended. */
let late: { readonly cents: number; readonly turn: PromiseWithResolvers<void> } | undefined

const order = {
  async canActivate(context: ExecutionContext): Promise<boolean> {
    if (context.getArgByIndex(1).cents === late?.cents) await late?.turn.promise
    return true
  },
  intercept: (_: unknown, next: CallHandler) => next.handle().pipe(finalize(() => late?.turn.resolve())),
}

@Resolver()
class PaymentsResolver {
  @Query(() => Boolean)
  isUp(): boolean {
    return true
  }

  @Mutation(() => Int)
  @UseTransaction({ idempotency: { ...idempotency, required: false } })
  @UseGuards(order)
  @UseInterceptors(order)
  async pay(@Args('cents', { type: () => Int }) cents: number): Promise<number> {
    await shop.pay(cents)
    await afterPayment()
    return cents
  }

  @Mutation(() => Int)
  @UseTransaction({ idempotency })
  @UseInterceptors({ intercept: (_: unknown, next: CallHandler) => next.handle().pipe(mergeMap(() => next.handle())) })
  payAgain(): Promise<number> {
    return shop.pay(10).then(() => 10)
  }
}
// The compiler would emit these types.
Reflect.defineMetadata('design:paramtypes', [Number], PaymentsResolver.prototype, 'pay')

let key: string
beforeAll(() => {
  const options = { driver: ApolloDriver, autoSchemaFile: true, allowBatchedHttpRequests: true }
  return shop.start({ imports: [GraphQLModule.forRoot(options)], providers: [PaymentsResolver] })
})
beforeEach(() => {
  key = crypto.randomUUID()
  late = undefined
  shop.paid()
})
afterAll(() => shop.stop())

interface Result {
  readonly data?: Readonly<Record<string, unknown>> | null
  readonly errors?: readonly { readonly extensions: { readonly originalError?: object } }[]
}

const pay = (cents: number, alias = 'pay'): object => ({ query: `mutation { ${alias}: pay(cents: ${cents}) }` })
const isUp = { query: '{ isUp }' }

/** Returns the amounts that the response confirms, and the bodies of its exceptions. */
async function send(body: object, sending: object = { key }): Promise<{ confirmed: unknown[]; errors: unknown[] }> {
  const results = [(await shop.send('/graphql', { body, ...sending })).body].flat() as Result[]
  return {
    confirmed: results.flatMap(({ data }) => Object.values(data ?? {})).filter(Number.isInteger),
    errors: results.flatMap(({ errors = [] }) => errors.map(({ extensions }) => extensions.originalError)),
  }
}

const reused = { statusCode: 422, code: 'idempotency-key-reused' }

test('one of several equal mutations is confirmed, also in a repeat', async () => {
  const notRun = { ...reused, message: expect.stringContaining('this mutation was not run') }
  for (const _ of ['first', 'repeat'])
    expect(await send([pay(10), pay(10), pay(10)])).toEqual({ confirmed: [10], errors: [notRun, notRun] })
  expect(shop.paid()).toBe(10)
})

test.each([
  [10, 20],
  [20, 10],
])('the mutation for %i stays the confirmed one if that for %i arrives first in the repeat', async (first, second) => {
  for (const cents of [second, first]) {
    late = { cents, turn: Promise.withResolvers() }
    expect(await send([pay(10), pay(20)])).toMatchObject({ confirmed: [first], errors: [reused] })
  }
  expect(shop.paid()).toBe(first)
})

test('a mutation runs if an equal one was declined', async () => {
  afterPayment.mockRejectedValueOnce(new Error('Declined.'))
  expect([await send([pay(10), pay(10)]), shop.paid()]).toEqual([{ confirmed: [10], errors: [undefined] }, 10])
})

test('a repeat may come alone, or at another place of another batch', async () => {
  for (const body of [[pay(10), isUp], pay(10), [isUp, pay(10)]])
    expect(await send(body)).toEqual({ confirmed: [10], errors: [] })
  expect(shop.paid()).toBe(10)
})

test('equal mutations are two payments with two aliases, or without a key', async () => {
  const both = [{ confirmed: [10, 10], errors: [] }, 20]
  expect([await send([pay(10, 'a'), pay(10, 'b')]), shop.paid()]).toEqual(both)
  expect([await send([pay(10), pay(10)], {}), shop.paid()]).toEqual(both)
})

test('an interceptor may run one mutation again', async () => {
  expect([await send({ query: 'mutation { payAgain }' }), shop.paid()]).toEqual([{ confirmed: [10], errors: [] }, 10])
})
