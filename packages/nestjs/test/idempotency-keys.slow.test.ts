import 'reflect-metadata'
import { Body, ConflictException, Controller, Headers, Module, Post } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { ExpressAdapter } from '@nestjs/platform-express'
import { FastifyAdapter } from '@nestjs/platform-fastify'
import type { Verdict } from '@verdict/client'
import type { RunningService } from '@verdict/service'
import { memoryResource, type SimulatedSession, startInProcess } from '@verdict/testing'
import { beforeEach, describe, expect, expectTypeOf, onTestFinished, test } from 'vitest'
import { freePort } from '../../../infra/servers/port.ts'
import { getVerdictToken, InjectVerdict, VerdictModule, type VerdictServiceOptions } from '../src/index.ts'
import { startApplication } from './applications.ts'

let store: ReturnType<typeof memoryResource>
let afterWrite: () => unknown
let budgetMs: number
beforeEach(() => {
  store = memoryResource()
  afterWrite = () => undefined
  budgetMs = 10_000
})

@Controller()
class OrdersController {
  @InjectVerdict() readonly verdict!: RunningService<object, SimulatedSession>

  @Post('orders')
  async place(@Headers('idempotency-key') idempotencyKey: string | undefined, @Body() cart: unknown): Promise<object> {
    const { value, replayed } = await this.verdict.transaction(
      async (tx) => {
        const number = await tx.local(this.verdict, ({ table }) => table.add('orders', 1))
        await afterWrite()
        return number
      },
      { idempotencyKey, fingerprint: cart, budgetMs },
    )
    expectTypeOf({ value, replayed }).toEqualTypeOf<{ value: number; replayed: boolean }>()
    return { value, replayed }
  }
}

type Order = (key: string | undefined, cart?: object) => Promise<[status: number, body: unknown]>

const adapters = { Express: () => new ExpressAdapter(), Fastify: () => new FastifyAdapter() }

async function listen(platform: keyof typeof adapters, options: Partial<VerdictServiceOptions> = {}): Promise<Order> {
  class App {}
  const imports = [VerdictModule.forRoot({ name: 'orders', database: store, ...options })]
  Module({ controllers: [OrdersController], imports })(App)
  const app = await NestFactory.create(App, adapters[platform](), { logger: false, abortOnError: false })
  onTestFinished(() => app.close())
  await app.listen(0, '127.0.0.1')
  return async (key, cart = { sku: 'mug', count: 1 }) => {
    const headers = { 'content-type': 'application/json', ...(key !== undefined && { 'idempotency-key': key }) }
    const response = await fetch(`${await app.getUrl()}/orders`, {
      method: 'POST',
      headers,
      body: JSON.stringify(cart),
    })
    return [response.status, await response.json()]
  }
}

const refusal = (statusCode: number, code: string): unknown => [
  statusCode,
  { statusCode, code, message: expect.any(String) },
]

describe.each(['Express', 'Fastify'] as const)('with %s', (platform) => {
  let order: Order
  beforeEach(async () => {
    const verdict = await startInProcess()
    onTestFinished(() => verdict.stop())
    order = await listen(platform)
  })

  test('a repeat gets the first value, and a request without the header runs each time', async () => {
    expect(await order('a')).toEqual([201, { value: 1, replayed: false }])
    expect(await order('a', { count: 1, sku: 'mug' })).toEqual([201, { value: 1, replayed: true }])
    for (const value of [2, 3]) expect(await order(undefined)).toEqual([201, { value, replayed: false }])
  })

  test('an empty or overlong key gets 400', async () => {
    for (const key of ['', 'k'.repeat(513)]) expect(await order(key)).toEqual(refusal(400, 'bad-idempotency-key'))
    expect(store.value('orders')).toBeUndefined()
  })

  test('a repeat with another body gets 422', async () => {
    await order('a')
    expect(await order('a', { sku: 'pen' })).toEqual(refusal(422, 'idempotency-key-reused'))
    expect(store.value('orders')).toBe(1)
  })

  test('a repeat gets 409 while the first request runs, and its value afterwards', async () => {
    const [written, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    afterWrite = () => {
      written.resolve()
      return released.promise
    }
    const first = order('a')
    await written.promise
    budgetMs = 100
    expect(await order('a').finally(released.resolve)).toEqual(refusal(409, 'idempotency-key-in-use'))
    budgetMs = 10_000
    expect(await first).toEqual([201, { value: 1, replayed: false }])
    expect(await order('a')).toEqual([201, { value: 1, replayed: true }])
  })

  test("the route's own exception keeps its response, and leaves the key free", async () => {
    afterWrite = () => Promise.reject(new ConflictException('Sold out.'))
    expect(await order('a')).toMatchObject([409, { message: 'Sold out.' }])
    afterWrite = () => undefined
    expect(await order('a')).toEqual([201, { value: 1, replayed: false }])
  })
})

test('a key works in onModuleInit', async () => {
  await using _verdict = await startInProcess()
  const values: string[] = []
  const useFactory = (verdict: Verdict): object => ({
    async onModuleInit() {
      for (const value of ['first', 'second']) values.push(await verdict.join(() => value, { idempotencyKey: 'seed' }))
    },
  })
  const options = { name: 'orders', database: store }
  const providers = [{ provide: 'seed', inject: [getVerdictToken()], useFactory }]
  await using _app = await startApplication({ imports: [VerdictModule.forRoot(options)], providers })
  expect(values).toEqual(['first', 'first'])
})

test('after a start without NATS, the response does not claim that a request with a key had no effect', async () => {
  const order = await listen('Express', { servers: `nats://127.0.0.1:${await freePort()}` })
  expect(await order('a')).toEqual(refusal(503, 'idempotency-key-unchecked'))
  expect(await order(undefined)).toEqual(refusal(503, 'unavailable'))
})
