import 'reflect-metadata'
import { AsyncLocalStorage } from 'node:async_hooks'
import type { IncomingMessage, Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { HttpModule, HttpService } from '@nestjs/axios'
import {
  type ArgumentsHost,
  type CallHandler,
  Catch,
  ConflictException,
  Controller,
  type DynamicModule,
  type ExecutionContext,
  Get,
  type INestApplication,
  Inject,
  Injectable,
  type MiddlewareConsumer,
  Module,
  Param,
  ParseIntPipe,
  Post,
  Scope,
  ServiceUnavailableException,
  UseFilters,
  UseGuards,
  UseInterceptors,
} from '@nestjs/common'
import { BaseExceptionFilter, HttpAdapterHost, NestFactory, REQUEST } from '@nestjs/core'
import { ExpressAdapter } from '@nestjs/platform-express'
import { FastifyAdapter } from '@nestjs/platform-fastify'
import { allowRefusal, connect, outside, type Verdict } from '@verdict/client'
import { joinHttp } from '@verdict/http'
import { currentSession, defineParticipant } from '@verdict/participant'
import { ambientSession } from '@verdict/participant/internal'
import { memoryResource, startInProcess } from '@verdict/testing'
import { AxiosError } from 'axios'
import { firstValueFrom, map, NEVER, retry, Subject, switchMap, TimeoutError, takeUntil, timeout } from 'rxjs'
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { getVerdictToken, UseTransaction, VerdictModule, type VerdictServiceOptions } from '../src/index.ts'
import { startApplication } from './applications.ts'

const tenant = new AsyncLocalStorage<unknown>()

let store: ReturnType<typeof memoryResource>
let client: Verdict
/** Runs in the route after it has written. */
let inRoute: () => unknown
beforeEach(async () => {
  store = memoryResource()
  inRoute = () => undefined
  const verdict = await startInProcess()
  client = await connect({ owner: 'orders' })
  onTestFinished(async () => {
    await client.close()
    await verdict.stop()
  })
})
afterEach(() => void vi.restoreAllMocks())

@Injectable({ scope: Scope.REQUEST })
class User {
  @Inject(REQUEST) readonly request!: IncomingMessage
}

class SoldOut extends Error {}

@Catch(SoldOut)
class SoldOutFilter extends BaseExceptionFilter {
  override catch(_: SoldOut, host: ArgumentsHost): void {
    super.catch(new ConflictException('Sold out.'), host)
  }
}

@Controller('items')
@UseFilters(SoldOutFilter)
@UseGuards({ canActivate: (context: ExecutionContext) => 'x-user' in context.switchToHttp().getRequest().headers })
@UseInterceptors({ intercept: (_: unknown, next: CallHandler) => next.handle().pipe(map((data) => ({ data }))) })
class ItemsController {
  @Inject(User) readonly user!: User

  @Post(':count')
  async reserve(@Param('count', ParseIntPipe) count: number): Promise<object> {
    const reserved = await currentSession(store).table.add('reserved', count)
    await inRoute()
    if (reserved > 5) throw new SoldOut()
    return { reserved, user: this.user.request.headers['x-user'], tenant: tenant.getStore() }
  }

  @Get()
  list(): string[] {
    return ['mug']
  }
}

const adapters = { Express: () => new ExpressAdapter(), Fastify: () => new FastifyAdapter() }
type Platform = keyof typeof adapters

const stockModule = (options: Partial<VerdictServiceOptions> = {}): DynamicModule =>
  VerdictModule.forRoot({
    name: 'stock',
    database: store,
    callers: ['orders'],
    routes: ['* /*'],
    ...options,
  })

async function create(App: new () => object, platform: Platform = 'Express'): Promise<INestApplication> {
  const app = await NestFactory.create(App, adapters[platform](), { logger: false, abortOnError: false })
  onTestFinished(() => app.close())
  return app
}

function createStock(platform?: Platform, verdict = stockModule()): Promise<INestApplication> {
  class Stock {
    configure(consumer: MiddlewareConsumer): void {
      const setTenant = ({ headers }: IncomingMessage, _: unknown, next: () => void): void =>
        tenant.run(headers['x-tenant'] ?? tenant.getStore(), next)
      consumer.apply(setTenant).forRoutes(ItemsController)
    }
  }
  Module({ imports: [verdict], controllers: [ItemsController], providers: [User] })(Stock)
  return create(Stock, platform)
}

async function listen(app: INestApplication): Promise<string> {
  await app.listen(0, '127.0.0.1')
  return `http://127.0.0.1:${((app.getHttpServer() as Server).address() as AddressInfo).port}`
}

/** Lets the application listen, and declares it as `stock`. */
async function declared(app: INestApplication): Promise<string> {
  const url = await listen(app)
  joinHttp({ stock: url })
  return url
}

/** Declares `stock` at the address of an empty application, as if that were another instance. */
async function declaredElsewhere(): Promise<string> {
  class Empty {}
  Module({})(Empty)
  return await declared(await create(Empty))
}

const ann = { 'x-user': 'ann' }

async function send(url: string, headers: object = ann, method = 'POST'): Promise<[number, unknown]> {
  const response = await fetch(url, { method, headers: { ...headers } })
  return [response.status, await response.json()]
}

describe.each(['Express', 'Fastify'] as const)('on %s', (platform) => {
  test('a request in a transaction passes middleware, request-scoped providers, pipes and interceptors', async () => {
    using warnings = collectWarnings()
    const url = await declared(await createStock(platform))
    const { value } = await client.transaction(async () => [
      await send(`${url}/items/2`, { ...ann, 'x-tenant': 'north' }),
      await send(`${url}/items/1`, { 'x-user': 'bob', 'x-tenant': 'south' }),
    ])
    expect(value).toEqual([
      [201, { data: { reserved: 2, user: 'ann', tenant: 'north' } }],
      [201, { data: { reserved: 3, user: 'bob', tenant: 'south' } }],
    ])
    expect(store.value('reserved')).toBe(3)
    expect(warnings).not.toHaveBeenCalled()
  })

  test('the error responses of guards, pipes and filters reach the caller, and abort the transaction', async () => {
    const url = await declared(await createStock(platform))
    for (const [count, headers, status, message] of [
      ['1', {}, 403, 'Forbidden resource'],
      ['many', ann, 400, 'Validation failed (numeric string is expected)'],
      ['6', ann, 409, 'Sold out.'],
    ] as const) {
      let seen: unknown
      const aborted = client.transaction(async () => {
        await send(`${url}/items/1`)
        seen = await send(`${url}/items/${count}`, headers)
      })
      await expect(aborted).rejects.toMatchObject({ status, reason: { code: `http-${status}` } })
      expect(seen).toMatchObject([status, { message }])
    }
    expect(store.value('reserved')).toBeUndefined()
  })

  test('a caller survives the error responses that it names, also with HttpService', async () => {
    const url = await declared(await createStock(platform))
    const http = new HttpService()
    const { value } = await client.transaction(() =>
      allowRefusal([403, 409], async () => [
        await send(`${url}/items/1`, {}),
        await firstValueFrom(http.post(`${url}/items/6`, {}, { headers: ann, proxy: false })).catch(
          (error) => error.status,
        ),
        await send(`${url}/items/2`),
      ]),
    )
    expect(value).toMatchObject([[403, {}], 409, [201, { data: { reserved: 2 } }]])
    expect(store.value('reserved')).toBe(2)
  })

  test('a request that arrives before app.listen waits for it', async () => {
    const url = await declaredElsewhere()
    const opened = Promise.withResolvers<void>()
    const open = store.open.bind(store)
    vi.spyOn(store, 'open').mockImplementation((options) => open(options).finally(opened.resolve))
    const app = await (await createStock(platform)).init()
    let wasListening: unknown
    inRoute = () => {
      wasListening = (app.getHttpServer() as Server).listening
    }
    const request = client.transaction(() => send(`${url}/items/1`))
    await opened.promise
    await send(url, {}, 'GET') // a round trip, in which a request that did not wait would reach its route
    await listen(app)
    expect((await request).value[0]).toBe(201)
    expect(wasListening).toBe(true)
  })

  test('a request of a branch that outlasts the wait of the shutdown is served, or aborts as retryable', async () => {
    const app = await createStock(platform)
    const url = await declared(app)
    const server: Server = app.getHttpServer()
    let closing: Promise<void> | undefined
    const outcome = await client
      .transaction(
        async () => {
          await send(`${url}/items/1`)
          closing = outside(() => app.close())
          await vi.waitUntil(() => !server.listening, { interval: 2, timeout: 20_000 })
          return await send(`${url}/items`, ann, 'GET')
        },
        { budgetMs: 30_000 },
      )
      .then(
        ({ value }) => value,
        ({ retryable }) => ({ retryable }),
      )
    await closing
    expect([outcome, store.value('reserved')]).toEqual(
      platform === 'Express' ? [[200, { data: ['mug'] }], 1] : [{ retryable: true }, undefined],
    )
  })
})

test('a request to an application that does not listen is refused as retryable', async () => {
  const url = await declaredElsewhere()
  await (await createStock('Fastify')).init()
  await expect(client.transaction(() => send(`${url}/items`, ann, 'GET'))).rejects.toMatchObject({
    retryable: true,
    reason: { code: 'unreachable', message: expect.stringContaining('app.listen()') },
  })
})

test('callers, routes and around of the module apply, and metadata reaches the client', async () => {
  const verdict = stockModule({
    routes: ['POST /items/:count'],
    around: ({ context }, run) => tenant.run(context.metadata['tenant'], run),
  })
  const url = await declared(await createStock('Express', verdict))
  const start = (name: string) =>
    startApplication({ imports: [VerdictModule.forRoot({ name, metadata: () => ({ tenant: 'west' }) })] })
  await using orders = await start('orders')
  await using other = await start('other')
  const { value } = await orders.verdict.transaction(() => send(`${url}/items/1`))
  expect(value).toMatchObject([201, { data: { tenant: 'west' } }])
  const notAllowed = { reason: { code: 'call-not-allowed' } }
  await expect(orders.verdict.transaction(() => send(`${url}/items`, ann, 'GET'))).rejects.toMatchObject(notAllowed)
  await expect(other.verdict.transaction(() => send(`${url}/items/1`))).rejects.toMatchObject(notAllowed)
})

test('a participant from defineParticipant serves the routes of HttpAdapterHost', async () => {
  const verdict = VerdictModule.forRootAsync({
    useFactory: () => ({ name: 'stock' }),
    participant: {
      inject: [HttpAdapterHost, User],
      useFactory: (host) =>
        defineParticipant({
          name: 'stock',
          resource: store,
          callers: ['orders'],
          http: { server: host.httpAdapter.getHttpServer(), routes: ['POST /items/:count'] },
        }),
    },
  })
  const url = await declared(await createStock('Fastify', verdict))
  await client.transaction(() => send(`${url}/items/2`))
  expect(store.value('reserved')).toBe(2)
})

test('the application does not start with options that would have no effect', async () => {
  const start = (verdict: DynamicModule) => startApplication({ imports: [verdict] })
  const options = { name: 'stock', callers: ['orders'] }
  const participant = { useFactory: () => defineParticipant({ name: 'stock', resource: store }) }
  await expect(start(VerdictModule.forRootAsync({ useFactory: () => options, participant }))).rejects.toThrow(
    'Pass callers to defineParticipant',
  )
  await expect(start(VerdictModule.forRoot(options))).rejects.toThrow('callers, which requires database')
  await expect(start(stockModule())).rejects.toThrow('has no HTTP server')
  const withoutCallers = await createStock(
    'Express',
    VerdictModule.forRoot({ name: 'a', database: store, routes: ['* /*'] }),
  )
  await expect(withoutCallers.init()).rejects.toThrow('it needs callers')
})

test("the application's own database takes part in verdict.join in onModuleInit", async () => {
  Object.assign(store, { isAmbient: true })
  let isJoined = false
  const useFactory = () => {
    isJoined = true
    return defineParticipant({ name: 'stock', resource: store })
  }
  const service = (verdict: Verdict) => ({
    onModuleInit: () => verdict.join(async () => isJoined && (await ambientSession(store))?.table.add('early', 1)),
  })
  await using _app = await startApplication({
    imports: [VerdictModule.forRootAsync({ useFactory: () => ({ name: 'stock' }), participant: { useFactory } })],
    providers: [{ provide: 'service', inject: [getVerdictToken()], useFactory: service }],
  })
  expect(store.value('early')).toBe(1)
})

test('a handler responds with 503 if a called service is down, unless it throws its own error', async () => {
  const url = await declaredElsewhere()
  const call = () => fetch(url, { method: 'POST' })
  @Controller()
  class OrdersController {
    @Inject(getVerdictToken()) readonly verdict!: Verdict
    @Inject(HttpService) readonly http!: HttpService

    @Post('decorator')
    @UseTransaction()
    decorator(): Promise<unknown> {
      return call()
    }

    @Post('axios')
    @UseTransaction()
    axios(): unknown {
      return this.http.post(url)
    }

    @Post('join')
    join(): Promise<unknown> {
      return this.verdict.join(call)
    }

    @Post('transaction')
    transaction(): Promise<unknown> {
      return this.verdict.transaction(call)
    }

    @Post('own')
    @UseTransaction()
    own(): Promise<unknown> {
      return call().catch((cause) => Promise.reject(new ConflictException('No stock.', { cause })))
    }
  }
  class Orders {}
  Module({ imports: [HttpModule, VerdictModule.forRoot({ name: 'orders' })], controllers: [OrdersController] })(Orders)
  const orders = await listen(await create(Orders))
  const paths = ['own', 'decorator', 'axios', 'join', 'transaction']
  const [[own, ...others], joined] = await Promise.all([
    Promise.all(paths.map((path) => send(`${orders}/${path}`))),
    client.join(call).catch((error: unknown) => error),
  ])
  const unavailable = [503, { statusCode: 503, code: 'unavailable', message: 'Please try again later.' }]
  expect(others).toEqual(others.map(() => unavailable))
  expect(own).toMatchObject([409, { message: 'No stock.' }])
  expect(joined).toMatchObject({ status: 503, reason: { code: 'unreachable', participant: 'stock' } })
})

describe('HttpService', () => {
  /** Starts `stock`, and `orders` with a route that runs any code. */
  async function startOrders() {
    const url = await declared(await createStock())
    let work: () => unknown
    let caught: unknown
    @Catch()
    class CatchAll extends BaseExceptionFilter {
      override catch(error: unknown, host: ArgumentsHost): void {
        caught = error
        super.catch(error, host)
      }
    }
    @Controller()
    @UseFilters(CatchAll)
    class OrdersController {
      @Post()
      async place(): Promise<object> {
        await work()
        return {}
      }
    }
    class Orders {}
    Module({ imports: [HttpModule, VerdictModule.forRoot({ name: 'orders' })], controllers: [OrdersController] })(
      Orders,
    )
    const app = await create(Orders)
    const ordersUrl = await listen(app)
    return {
      verdict: app.get<Verdict>(getVerdictToken()),
      reserve: (count: number, signal?: AbortSignal) =>
        app.get(HttpService).post(`${url}/items/${count}`, {}, { headers: ann, ...(signal && { signal }) }),
      /** Runs code in the route, and returns what the exception filter got. */
      async filtered(this: void, code: () => unknown): Promise<unknown> {
        work = code
        caught = undefined
        await send(ordersUrl)
        return caught
      },
    }
  }

  test('a request commits, also if it is cancelled after its response', async () => {
    const { verdict, reserve } = await startOrders()
    await verdict.transaction(async () => {
      const cancel = new AbortController()
      await firstValueFrom(
        reserve(1).pipe(
          switchMap(() => reserve(2, cancel.signal)),
          timeout(60_000),
          retry(2),
        ),
      )
      cancel.abort()
    })
    expect(store.value('reserved')).toBe(3)
  })

  test('a request that is unsubscribed or retried aborts the transaction, and runs once', async () => {
    const { verdict, reserve, filtered } = await startOrders()
    const entered = new Subject<void>()
    const route = vi.fn((): unknown => entered.next())
    inRoute = route
    const timedOut = entered.pipe(switchMap(() => NEVER.pipe(timeout(1))))
    const slow = Promise.withResolvers<void>()
    route.mockImplementationOnce(() => {
      entered.next()
      return slow.promise
    })
    const error = await filtered(() => verdict.transaction(() => firstValueFrom(reserve(1).pipe(takeUntil(timedOut)))))
    slow.resolve()
    expect(error).toBeInstanceOf(TimeoutError)
    const retried = verdict.transaction(() => firstValueFrom(reserve(6).pipe(retry(2))))
    await expect(retried).rejects.toMatchObject({ reason: { code: 'http-409' } })
    expect(route).toHaveBeenCalledTimes(2)
    expect(store.value('reserved')).toBeUndefined()
  })

  test.each(['transaction', 'join'] as const)(
    "exception filters get the caller's own error after an error response in %s",
    async (method) => {
      const { verdict, reserve, filtered } = await startOrders()
      const run = (work: () => Promise<unknown>) => filtered(() => verdict[method](work))
      const passed = await run(() => firstValueFrom(reserve(6)))
      expect(passed).toBeInstanceOf(AxiosError)
      expect(passed).toMatchObject({ response: { status: 409, data: { message: 'Sold out.' } } })
      for (const own of [new SoldOut(), new ConflictException()])
        expect(await run(() => firstValueFrom(reserve(6)).catch(() => Promise.reject(own)))).toBe(own)
      expect(await run(() => firstValueFrom(reserve(6)).catch(() => 'ignored'))).toBeInstanceOf(ConflictException)
      inRoute = () => Promise.reject(new ServiceUnavailableException())
      expect(await run(() => firstValueFrom(reserve(1)))).toMatchObject({ isAxiosError: true, status: 503 })
    },
  )
})
