// The transaction begins before the handler: in an interceptor of the root module, in a guard, or in middleware.
import 'reflect-metadata'
import {
  Controller,
  type INestApplication,
  Logger,
  type MiddlewareConsumer,
  Module,
  type NestInterceptor,
  Post,
} from '@nestjs/common'
import { APP_GUARD, APP_INTERCEPTOR, ApplicationConfig, ExternalContextCreator, NestFactory } from '@nestjs/core'
import { allowRefusal, type Verdict } from '@verdict/client'
import { defineParticipant, refuse } from '@verdict/participant'
import { memoryResource, startInProcess } from '@verdict/testing'
import { from, lastValueFrom } from 'rxjs'
import { afterAll, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest'
import { getVerdictToken, VerdictModule } from '../src/index.ts'

const reserve = vi.fn<() => void>()
const stock = defineParticipant({
  name: 'stock',
  resource: memoryResource(),
  callers: ['orders'],
  operations: { reserve: () => reserve() },
})
const failWith = (error: Error) => (): never => {
  throw error
}

type Place = 'interceptor' | 'guard' | 'middleware'
let place: Place
let verdict: Verdict<{ stock: typeof stock }>

/** Like a handler that ignores an error response, it leaves the failure to the end of the transaction. */
let isIgnored = false
let allowed = 'nothing'
const work = () =>
  verdict
    .join((tx) => allowRefusal(allowed, () => tx.on('stock').reserve()))
    .catch((error) => (isIgnored ? undefined : Promise.reject(error)))
const beginIn = async (here: Place): Promise<unknown> => here === place && verdict.transaction(work)

@Controller('orders')
class OrdersController {
  @Post()
  async place(): Promise<void> {
    await work()
  }
}

const interceptor: NestInterceptor = {
  intercept: (_, next) => from(verdict.join(() => lastValueFrom(next.handle()), { retry: 'retryable' })),
}

@Module({
  imports: [VerdictModule.forRoot({ name: 'orders' })],
  controllers: [OrdersController],
  providers: [
    { provide: APP_INTERCEPTOR, useValue: interceptor },
    { provide: APP_GUARD, useValue: { canActivate: () => beginIn('guard').then(() => true) } },
  ],
})
class OrdersApp {
  configure(consumer: MiddlewareConsumer): void {
    consumer
      .apply((_: unknown, __: unknown, next: () => void) => beginIn('middleware').then(() => next()))
      .forRoutes(OrdersController)
  }
}

const log = vi.spyOn(Logger.prototype, 'error').mockReturnValue()
const stack = new AsyncDisposableStack()
let app: INestApplication

beforeAll(async () => {
  stack.use(await startInProcess({ participants: { stock } }))
  app = await NestFactory.create(OrdersApp, { logger: false, abortOnError: false })
  stack.defer(() => app.close())
  verdict = app.get(getVerdictToken())
  await app.listen(0, '127.0.0.1')
})
beforeEach(() => {
  log.mockClear()
  reserve.mockReset()
  isIgnored = true
  allowed = 'nothing'
})
afterAll(() => stack.disposeAsync())

async function post(): Promise<unknown[]> {
  const response = await fetch(`${await app.getUrl()}/orders`, { method: 'POST' })
  return [response.status, await response.text()]
}

function resolveMutation(): Promise<unknown> {
  const controller = app.get(OrdersController)
  const unused = [undefined, undefined, undefined, undefined, undefined] as const
  return app
    .get(ExternalContextCreator)
    .create(controller as never, () => controller.place(), 'place', ...unused, 'graphql')()
}

describe.each(['interceptor', 'guard', 'middleware'] as const)('a transaction that begins in a %s', (here) => {
  beforeEach(() => {
    place = here
  })

  test('responds with the status of a refusal', async () => {
    reserve.mockImplementation(failWith(refuse('sold-out', 'Sold out.')))
    expect(await post()).toEqual([409, '{"statusCode":409,"code":"sold-out","message":"Sold out."}'])
  })

  test('responds with the status of an allowed refusal that is not caught', async () => {
    isIgnored = false
    allowed = 'sold-out'
    reserve.mockImplementation(failWith(refuse('sold-out', 'Sold out.')))
    expect(await post()).toEqual([409, '{"statusCode":409,"code":"sold-out","message":"Sold out."}'])
  })

  test.skipIf(here === 'middleware')('hides a failure from a GraphQL client, and logs it once', async () => {
    reserve.mockImplementation(failWith(new Error('secret_ledger')))
    const message = 'The request could not be carried out.'
    await expect(resolveMutation()).rejects.toMatchObject({ name: 'InternalServerErrorException', message })
    expect(log).toHaveBeenCalledExactlyOnceWith(expect.stringContaining('secret_ledger'), expect.any(String))
  })
})

test('a catch-all filter gets the exception for the transaction of an interceptor', async () => {
  place = 'interceptor'
  reserve.mockImplementation(failWith(refuse('sold-out', 'Sold out.')))
  const catchAll = vi.fn((error: unknown) => error)
  const filters = app.get(ApplicationConfig).getGlobalFilters()
  filters.push({ catch: catchAll })
  await resolveMutation().finally(() => filters.pop())
  expect(catchAll.mock.calls[0]?.[0]).toMatchObject({ name: 'ConflictException' })
})

test('a failure that an interceptor retries is not logged', async () => {
  place = 'interceptor'
  isIgnored = false
  reserve.mockImplementationOnce(failWith(refuse('busy', 'Busy.', { retryable: true })))
  expect(await post()).toEqual([201, ''])
  expect(reserve).toHaveBeenCalledTimes(2)
  expect(log).not.toHaveBeenCalled()
})
