import 'reflect-metadata'
import { scheduler } from 'node:timers/promises'
import { format } from 'node:util'
import {
  ConflictException,
  Controller,
  Get,
  HttpException,
  Injectable,
  Logger,
  Module,
  type ModuleMetadata,
  Post,
} from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { ExpressAdapter } from '@nestjs/platform-express'
import { FastifyAdapter } from '@nestjs/platform-fastify'
import { type Contract, connect, outside, type Verdict } from '@verdict/client'
import '@verdict/http'
import { currentSession, defineParticipant } from '@verdict/participant'
import type { RunningService } from '@verdict/service'
import { memoryResource, startInProcess } from '@verdict/testing'
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { Cluster, canRunServers } from '../../../infra/servers/cluster.ts'
import { startNats } from '../../../infra/servers/nats.ts'
import { freePort } from '../../../infra/servers/port.ts'
import { until } from '../../../infra/servers/until.ts'
import { getVerdictToken, InjectVerdict, VerdictModule, type VerdictServiceOptions } from '../src/index.ts'
import { startApplication } from './applications.ts'

type Services = { stock: Contract<{ reserve(count: number): number; reserveOne(count: number): string }> }

let store: ReturnType<typeof memoryResource>
beforeEach(() => {
  store = memoryResource()
})
afterEach(() => void vi.restoreAllMocks())

@Injectable()
class Items {
  async reserve(count: number): Promise<number> {
    const reserved = await currentSession(store).table.add('reserved', count)
    if (reserved > 5) throw new ConflictException('Sold out.')
    return reserved
  }
}

@Module({ providers: [Items], exports: [Items] })
class ItemsModule {}

@Controller()
class ShopController {
  @InjectVerdict() readonly verdict!: Verdict

  @Post('reservations')
  reserve(): Promise<number> {
    return new Items().reserve(3)
  }

  @Post('orders')
  async order(): Promise<void> {
    await this.verdict.transaction(() => undefined)
  }

  @Get('catalogue')
  list(): string[] {
    return ['mug']
  }
}

const adapters = { Express: () => new ExpressAdapter(), Fastify: () => new FastifyAdapter() }
type Platform = keyof typeof adapters
const platforms = ['Express', 'Fastify'] as const

function stockModule(options: Partial<VerdictServiceOptions> = {}) {
  return VerdictModule.forRoot({
    name: 'stock',
    database: store,
    routes: ['POST /reservations'],
    callers: ['orders'],
    ...options,
  })
}

async function listen(metadata: ModuleMetadata, platform: Platform = 'Express') {
  class App {}
  Module({ controllers: [ShopController], ...metadata })(App)
  const app = await NestFactory.create(App, adapters[platform](), { logger: false, abortOnError: false })
  onTestFinished(() => app.close())
  await app.listen(0, '127.0.0.1')
  return { app, url: await app.getUrl() }
}

describe('with Verdict running', () => {
  let client: Verdict<Services>
  beforeEach(async () => {
    const verdict = await startInProcess()
    client = await connect<Services>({ owner: 'orders' })
    onTestFinished(async () => {
      await client.close()
      await verdict.stop()
    })
  })

  const reserve = async (count: number) => (await client.transaction((tx) => tx.on('stock').reserve(count))).value
  const operations = { reserve: (count: number) => new Items().reserve(count) }

  /** Makes one call, and returns `taken` or the code of its refusal. */
  const tryCall = () =>
    reserve(0).then(
      () => 'taken',
      (error) => error.reason.code,
    )

  test.each(platforms)('a listed route on %s commits or aborts with a service that calls it', async (platform) => {
    const { url } = await listen({ imports: [stockModule()] }, platform)
    await using orders = await startApplication({
      imports: [VerdictModule.forRoot({ name: 'orders', calls: { stock: url } })],
    })
    const post = (path: string) => orders.verdict.transaction(() => fetch(`${url}/${path}`, { method: 'POST' }))
    await post('reservations')
    await expect(post('reservations')).rejects.toMatchObject({ status: 409 })
    await expect(post('orders')).rejects.toMatchObject({ reason: { code: 'call-not-allowed' } })
    expect(store.value('reserved')).toBe(3)
  })

  test('the factory of the options offers the methods of providers as operations, with refusals and schemas', async () => {
    const validate = (value: unknown) => (value === 1 ? { value } : { issues: [{ message: 'Expected 1.' }] })
    const input = { '~standard': { version: 1, vendor: 'test', validate } }
    const verdict = VerdictModule.forRootAsync({
      imports: [ItemsModule],
      inject: [Items],
      useFactory: (items) => ({
        name: 'stock',
        database: store,
        callers: ['orders'],
        operations: {
          reserve: (count: number) => items.reserve(count),
          reserveOne: { input, run: (count: number, { caller }) => `${count} for ${caller}` },
          restock: () => undefined,
        },
        refusals: HttpException,
        schedules: { restock: '0 3 * * *' },
        outbox: { reserve: { attempts: 3 } },
      }),
    })
    await using _stock = await startApplication({ imports: [verdict] })
    expect(await reserve(2)).toBe(2)
    await expect(reserve(4)).rejects.toMatchObject({ status: 409, reason: { code: 'ConflictException' } })
    expect((await client.transaction((tx) => tx.on('stock').reserveOne(1))).value).toBe('1 for orders')
    await expect(client.transaction((tx) => tx.on('stock').reserveOne(2))).rejects.toMatchObject({ status: 400 })
    expect(store.value('reserved')).toBe(2)
  })

  const withParticipant = (options: Partial<VerdictServiceOptions>, name = 'stock') =>
    VerdictModule.forRootAsync({
      useFactory: () => ({ name: 'stock', ...options }),
      participant: {
        inject: ['ItemsWithClient'],
        useFactory: (items: Items) =>
          defineParticipant({
            name,
            resource: store,
            operations: { reserve: (count: number) => items.reserve(count) },
          }),
      },
    })
  const providers = [{ provide: 'ItemsWithClient', inject: [getVerdictToken()], useFactory: () => new Items() }]

  test('the factory of the participant may use a provider that injects the client, and the option paused applies to it', async () => {
    await using stock = await startApplication({ imports: [withParticipant({ paused: true })], providers })
    expect(await tryCall()).toBe('unreachable')
    const service = stock.verdict as RunningService
    service.resume()
    expect(await reserve(1)).toBe(1)
  })

  test.each<[string, () => ReturnType<typeof stockModule>, string]>([
    ['a misspelled option', () => stockModule({ pause: true } as never), 'Did you mean paused?'],
    ['http', () => stockModule({ http: true } as never), 'list the routes in routes'],
    ['signals', () => stockModule({ signals: [] } as never), 'which Nest provides'],
    ['an undefined database', () => stockModule({ database: undefined } as never), 'database is undefined'],
    [
      'operations without callers',
      () => VerdictModule.forRoot({ name: 'stock', database: store, operations }),
      'operations but no callers',
    ],
    ['operations without a database', () => VerdictModule.forRoot({ name: 'stock', operations }), 'requires database'],
    ['routes without an HTTP server', () => stockModule(), 'has no HTTP server'],
    [
      'name beside the factory',
      () => VerdictModule.forRootAsync({ name: 'stock', useFactory: () => store } as never),
      'name beside its factory',
    ],
    ['a database and a participant', () => withParticipant({ database: store }), 'both database and a participant'],
    [
      'refusals and a participant',
      () => withParticipant({ refusals: HttpException }),
      'both refusals and a participant',
    ],
    ['outbox and a participant', () => withParticipant({ outbox: {} }), 'both outbox and a participant'],
    ['a participant with another name', () => withParticipant({}, 'other'), 'with the name stock'],
  ])('the start fails for %s', async (_, verdict, message) => {
    const start = async () => await startApplication({ imports: [verdict()], providers })
    const waits = vi.spyOn(scheduler, 'wait')
    await expect(start()).rejects.toThrow(message)
    // A timer that is left would blame a migration for the start that has already failed.
    expect(waits.mock.calls.filter(([, options]) => !options?.signal?.aborted)).toEqual([])
  })

  test.each<[string, (verdict: Verdict, work: () => void) => Promise<unknown>]>([
    ['transaction', (verdict, work) => verdict.transaction(work)],
    ['join', (verdict, work) => verdict.join(work)],
    ['snapshot', (verdict, work) => verdict.snapshot(['stock'], work)],
  ])('%s is refused in the factory of a provider, where the database cannot take part', async (_, begin) => {
    const work = vi.fn()
    const seed = {
      provide: 'seed',
      inject: [getVerdictToken()],
      async useFactory(verdict: Verdict) {
        await expect(begin(verdict, work)).rejects.toThrow('still constructing providers')
      },
    }
    const imports = [VerdictModule.forRoot({ name: 'stock', database: store })]
    await using _stock = await startApplication({ imports, providers: [seed] })
    expect(work).not.toHaveBeenCalled()
  })

  test('a transaction is refused in the factory of the participant', async () => {
    const useFactory = async (verdict: Verdict) => {
      await verdict.transaction(() => undefined)
      return defineParticipant({ name: 'stock', resource: store })
    }
    const participant = { inject: [getVerdictToken()], useFactory: useFactory as never }
    const imports = [VerdictModule.forRootAsync({ useFactory: () => ({ name: 'stock' }), participant })]
    await expect(startApplication({ imports })).rejects.toThrow('useFactory itself began it')
  })

  test('a transaction in onModuleInit runs only if the participant can be created', async () => {
    const work = vi.fn()
    const useFactory = (verdict: Verdict) => ({ onModuleInit: () => verdict.transaction(work).catch(() => undefined) })
    const start = (database: object) =>
      startApplication({
        imports: [VerdictModule.forRoot({ name: 'stock', database })],
        providers: [{ provide: 'seed', inject: [getVerdictToken()], useFactory }],
      })
    await expect(start({})).rejects.toThrow('expected a pool')
    expect(work).not.toHaveBeenCalled()
    await using _stock = await start(store)
    expect(work).toHaveBeenCalledOnce()
  })

  test.each(platforms)('a closing application on %s serves further requests of its open branches', async (platform) => {
    const onModuleDestroy = vi.fn()
    const imports = [stockModule({ operations, routes: ['POST /reservations', 'GET /catalogue'] })]
    const { app, url } = await listen(
      { imports, providers: [{ provide: 'cache', useValue: { onModuleDestroy } }] },
      platform,
    )
    await using orders = await startApplication({
      imports: [VerdictModule.forRoot({ name: 'orders', calls: { stock: url } })],
    })
    let closed: Promise<void> | undefined
    await orders.verdict.transaction(async () => {
      await fetch(`${url}/reservations`, { method: 'POST' })
      closed = outside(() => app.close())
      const newCall = outside(() => client.transaction((tx) => tx.on('stock').reserve(0), { budgetMs: 500 }))
      await expect(newCall).rejects.toMatchObject({ reason: { retryable: true } })
      await fetch(`${url}/catalogue`)
      expect(onModuleDestroy).not.toHaveBeenCalled()
    })
    await closed
    expect(store.value('reserved')).toBe(3)
  })

  /** Returns a provider that makes a call while Nest shuts down, and the result of that call. */
  function callingIn(hook: string) {
    const result = Promise.withResolvers<unknown>()
    const call = vi.fn().mockImplementationOnce(() => tryCall().then(result.resolve, result.reject))
    return { provider: { provide: 'closing', useValue: { [hook]: call } }, result: result.promise }
  }

  test.each(platforms)('an application on %s takes no calls while its providers are destroyed', async (platform) => {
    const { provider, result } = callingIn('onModuleDestroy')
    const { app } = await listen({ imports: [stockModule({ operations })], providers: [provider] }, platform)
    expect(await reserve(1)).toBe(1)
    await app.close()
    expect(await result).toBe('unreachable')
  })

  test('an application without a server takes no calls once its providers are destroyed', async () => {
    const { provider, result } = callingIn('beforeApplicationShutdown')
    const imports = [VerdictModule.forRoot({ name: 'stock', database: store, callers: ['orders'], operations })]
    await (await startApplication({ imports, providers: [provider] }))[Symbol.asyncDispose]()
    expect(await result).toBe('unreachable')
  })
})

describe('during an outage', () => {
  async function expectOnlyTransactionsToFail(url: string): Promise<void> {
    expect(await (await fetch(`${url}/catalogue`)).json()).toEqual(['mug'])
    const response = await fetch(`${url}/orders`, { method: 'POST' })
    expect([response.status, await response.json()]).toMatchObject([503, { statusCode: 503, code: 'unavailable' }])
  }

  function spyOnLog() {
    const spies = (['warn', 'error'] as const).map((level) => vi.spyOn(Logger.prototype, level))
    return () => spies.flatMap(({ mock }) => mock.calls.map((args) => format(...args)))
  }

  test('an application starts without NATS, logs that once, and responds with 503 only to transactions', async () => {
    const lines = spyOnLog()
    const { url } = await listen({ imports: [stockModule({ servers: `nats://127.0.0.1:${await freePort()}` })] })
    await expectOnlyTransactionsToFail(url)
    expect(lines()).toEqual([expect.stringContaining('stock starts without Verdict')])
  })

  test.skipIf(!canRunServers())('with duringOutage, local work continues after the server has stopped', async () => {
    await using cluster = await Cluster.create(['a'])
    await cluster.start()
    const servers = await cluster.addressFor('stock')
    const operations = { reserve: (count: number) => new Items().reserve(count) }
    const { app } = await listen({ imports: [stockModule({ servers, operations, duringOutage: 'local' })] })
    const verdict = app.get<Verdict>(getVerdictToken())
    await until(() => verdict.isReady)
    await cluster.member('a').kill()
    await until(() => !verdict.isReady)
    const reserve = () => verdict.transaction((tx) => tx.on<Services['stock']>('stock').reserve(2))
    expect([(await reserve()).value, (await reserve()).value]).toEqual([2, 4])
  })

  test('an application starts without a leader, and its log blames no migration', async () => {
    const lines = spyOnLog()
    await using nats = await startNats()
    const { app, url } = await listen({ imports: [stockModule({ servers: nats.url })] })
    await expectOnlyTransactionsToFail(url)
    await app.close()
    expect(lines().join()).not.toContain('migration')
  })
})
