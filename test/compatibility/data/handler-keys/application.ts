// The handlers whose keys are recorded, with the responses that they gave. Add new ones, and never change one. Node
// cannot run the syntax of decorators, so they are called as functions.
import { ApolloDriver } from '@nestjs/apollo'
import { type CallHandler, Controller, Module, Post, Res, UseInterceptors } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { Args, createUnionType, Field, GraphQLModule, Mutation, ObjectType, Query, Resolver } from '@nestjs/graphql'
import { map } from 'rxjs'
import { Entity } from 'typeorm'
import { UseTransaction, VerdictModule } from 'verdict/nestjs'
import { startInProcess } from 'verdict/testing'
import { keyRetentionMs } from '../keyed-requests.ts'

function decorate({ prototype }: { prototype: object }, name: string, ...decorators: MethodDecorator[]): void {
  Reflect.decorate(decorators, prototype, name, Object.getOwnPropertyDescriptor(prototype, name))
}

class Payment {
  readonly cents = 90n
}
Entity()(Payment)

class Receipt {
  readonly id = 1
  readonly #number = 'R-1'

  get number(): string {
    return this.#number
  }
}
class Decline {
  readonly reason = 'No money.'
}
for (const [type, name] of [
  [Receipt, 'number'],
  [Decline, 'reason'],
] as const) {
  Field(() => String)(type.prototype, name)
  ObjectType()(type)
}
const Outcome = createUnionType({ name: 'Outcome', types: () => [Receipt, Decline] as const })

/** No registry lists this class, so a replay in another process has only the result of its getter. */
class Unlisted {
  readonly id = 2

  get number(): string {
    return `U-${this.id}`
  }
}

class Chain {
  readonly name: string = 'a'
}
Field(() => String)(Chain.prototype, 'name')
Field(() => Chain)(Chain.prototype, 'next')
ObjectType()(Chain)

/** The names of the handlers that have run. */
export const runs: string[] = []

class Routes {
  pay(response: { status(code: number): { header(name: string, value: string): void } }): unknown {
    runs.push('pay')
    response.status(402).header('location', '/payments/1')
    return [new Payment()]
  }
}
Res({ passthrough: true })(Routes.prototype, 'pay', 0)
decorate(Routes, 'pay', Post('payments'))

class Mutations {
  isUp(): void {}

  charge(): unknown {
    runs.push('charge')
    return [new Receipt(), new Decline()]
  }

  refund(): unknown {
    runs.push('refund')
    return new Unlisted()
  }

  link(): unknown {
    runs.push('link')
    const chain = new Chain()
    return Object.assign(chain, { next: Object.assign(new Chain(), { name: 'b', next: chain }) })
  }
}
Reflect.defineMetadata('design:paramtypes', [String], Mutations.prototype, 'charge')
Args('card')(Mutations.prototype, 'charge', 0)
decorate(
  Mutations,
  'isUp',
  Query(() => Boolean),
)
decorate(
  Mutations,
  'charge',
  Mutation(() => [Outcome]),
)
decorate(
  Mutations,
  'refund',
  Mutation(() => Receipt),
)
decorate(
  Mutations,
  'link',
  Mutation(() => Chain),
)

const showPayments = (payments: unknown[]): unknown => payments.map((one) => one instanceof Payment && `${one.cents}`)
UseInterceptors({ intercept: (_: unknown, next: CallHandler) => next.handle().pipe(map(showPayments)) })(Routes)
Controller()(Routes)
Resolver()(Mutations)
UseTransaction({ budgetMs: 60_000, idempotency: { scope: () => ['shop', 7, 8n] } })(Routes)
UseTransaction({ budgetMs: 60_000, idempotency: { scope: () => 'Zoë' } })(Mutations)

const charge = 'first: charge(card: "1234") { ... on Receipt { number } ... on Decline { reason } }'

/** Sends each request with this key, and returns the responses. */
export async function sendRequests(database: object, ...keys: string[]): Promise<unknown[]> {
  await using end = new AsyncDisposableStack()
  end.use(await startInProcess())
  class App {}
  const verdict = VerdictModule.forRoot({ name: 'orders', database, settings: { keyRetentionMs } })
  const graphQl = GraphQLModule.forRoot({ driver: ApolloDriver, autoSchemaFile: true })
  Module({ imports: [verdict, graphQl], controllers: [Routes], providers: [Mutations] })(App)
  const app = await NestFactory.create(App, { logger: ['error'], abortOnError: false })
  await end.adopt(app, () => app.close()).listen(0, '127.0.0.1')
  const url = await app.getUrl()
  async function post(key: string, path: string, body: object): Promise<unknown> {
    const headers = { 'content-type': 'application/json', 'idempotency-key': key }
    const response = await fetch(url + path, { method: 'POST', headers, body: JSON.stringify(body) })
    return [response.status, response.headers.get('location'), await response.json()]
  }
  const replies: unknown[] = []
  for (const key of keys)
    replies.push([
      await post(key, '/payments?coupon=1', { cents: 90, sku: 'mug' }),
      await post(key, '/graphql', { query: `mutation { ${charge} refund { __typename } }` }),
      await post(key, '/graphql', { query: 'mutation { refund { number } }' }),
      await post(key, '/graphql', { query: 'mutation { link { next { name next { name } } } }' }),
    ])
  return replies
}

export const recordedKey = 'order "1"'

export const responses: unknown = [
  [402, '/payments/1', ['90']],
  [200, null, { data: { first: [{ number: 'R-1' }, { reason: 'No money.' }], refund: { __typename: 'Receipt' } } }],
  [200, null, { data: { refund: { number: 'U-2' } } }],
  [200, null, { data: { link: { next: { name: 'b', next: { name: 'a' } } } } }],
]
