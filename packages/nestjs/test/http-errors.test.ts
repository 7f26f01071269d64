import 'reflect-metadata'
import * as common from '@nestjs/common'
import {
  type ArgumentsHost,
  Catch,
  ConflictException,
  Controller,
  HttpException,
  type INestApplication,
  Logger,
  Module,
  NotFoundException,
  Post,
  UseFilters,
} from '@nestjs/common'
import { ApplicationConfig, BaseExceptionFilter, ExternalContextCreator, HttpAdapterHost } from '@nestjs/core'
import { Test } from '@nestjs/testing'
import { ClientError, InDoubt, isTransactionAborted, TransactionAborted, type Verdict } from '@verdict/client'
import { defineParticipant, refuse } from '@verdict/participant'
import { memoryResource, startInProcess } from '@verdict/testing'
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { InjectVerdict, VerdictModule } from '../src/index.ts'

const stock = defineParticipant({
  name: 'stock',
  resource: memoryResource(),
  operations: {
    reserve: (sku: string) => {
      throw refuse('sold-out', `no ${sku} is left`, { status: 410 })
    },
    count: () => {
      throw new Error('the shelf fell on 10.0.0.7')
    },
    raise: (name: string) => {
      const Exception = builtIn.find((one) => one.name === name) ?? SeatNotFound
      throw new Exception('the text')
    },
  },
  refusals: HttpException,
})

const builtIn = Object.values(common).filter(
  (value): value is typeof NotFoundException => Object(value).prototype instanceof HttpException,
)

class SeatNotFound extends NotFoundException {}

class CardDeclined extends Error {}

/** The code that the route runs. Each test sets it. */
let work: (verdict: Verdict<{ stock: typeof stock }>) => unknown

@Controller('orders')
class OrdersController {
  @InjectVerdict() readonly verdict!: Verdict<{ stock: typeof stock }>

  @Post()
  async place(): Promise<unknown> {
    return await work(this.verdict)
  }
}

@Module({ imports: [VerdictModule.forRoot({ name: 'orders' })], controllers: [OrdersController] })
class OrdersApp {}

/** Filters of the application, as in a typical service: one for a custom error, and a catch-all filter. */
@Catch(CardDeclined)
class CardDeclinedFilter extends BaseExceptionFilter {
  override catch(_: CardDeclined, host: ArgumentsHost): void {
    super.catch(new HttpException('declined', 402), host)
  }
}

const seen = vi.fn<(error: unknown) => void>()

@Catch()
class EveryErrorFilter extends BaseExceptionFilter {
  override catch(error: unknown, host: ArgumentsHost): void {
    seen(error)
    if (host.getType() !== 'http') throw error
    super.catch(error, host)
  }
}

const log = vi.spyOn(Logger.prototype, 'error').mockReturnValue()
const stack = new AsyncDisposableStack()
let address: string
let app: INestApplication

beforeAll(async () => {
  stack.use(await startInProcess({ participants: { stock } }))
  const testing = await Test.createTestingModule({ imports: [OrdersApp] }).compile()
  app = testing.createNestApplication()
  stack.defer(() => app.close())
  const { httpAdapter } = app.get(HttpAdapterHost)
  app.useGlobalFilters(new EveryErrorFilter(httpAdapter), new CardDeclinedFilter(httpAdapter))
  await app.listen(0, '127.0.0.1')
  address = `${await app.getUrl()}/orders`
})
beforeEach(() => {
  log.mockClear()
  seen.mockClear()
})
afterAll(() => stack.disposeAsync())

async function order(run: typeof work): Promise<[number, unknown]> {
  work = run
  const response = await fetch(address, { method: 'POST' })
  return [response.status, await response.json()]
}

test('a refusal by another service keeps its status and text, also for the filters of the application', async () => {
  const answer = await order((verdict) => verdict.transaction((tx) => tx.on('stock').reserve('mug')))
  expect(answer).toEqual([410, { statusCode: 410, code: 'sold-out', message: 'no mug is left' }])
  expect(seen).toHaveBeenCalledWith(expect.any(HttpException))
  expect(seen.mock.lastCall).toMatchObject([{ cause: { name: 'TransactionAborted' } }])
  expect(log).not.toHaveBeenCalled()
})

test('an error that the application throws in a transaction gets the same response as outside a transaction', async () => {
  const errors = [new NotFoundException('no such customer'), new CardDeclined(), new TypeError('x is undefined')]
  for (const error of errors) {
    const fail = (): never => {
      throw error
    }
    const answer = await order((verdict) => verdict.transaction(fail))
    expect(answer).toEqual(await order(fail))
  }
})

test('an exception that the application throws in response to a refusal replaces the refusal', async () => {
  const answer = await order((verdict) =>
    verdict.transaction((tx) =>
      tx
        .on('stock')
        .reserve('mug')
        .catch(() => {
          throw new ConflictException('please choose another cup')
        }),
    ),
  )
  expect(answer).toMatchObject([409, { message: 'please choose another cup' }])
})

test('internal details of a failure are logged, and left out of the response', async () => {
  const failed = await order((verdict) => verdict.transaction((tx) => tx.on('stock').count()))
  expect(failed).toEqual([500, { statusCode: 500, code: 'internal', message: expect.not.stringContaining('10.0.0.7') }])
  expect(log).toHaveBeenCalledExactlyOnceWith(expect.stringContaining('10.0.0.7'), expect.any(String))
  const inDoubt = await order((verdict) => {
    throw new InDoubt(verdict.newId(), 'no reply came')
  })
  expect(inDoubt).toMatchObject([500, { statusCode: 500, code: 'in-doubt' }])
  expect(log).toHaveBeenCalledTimes(2)
})

test('a retryable failure is answered with 503', async () => {
  const answer = await order((verdict) =>
    verdict.transaction(() => {
      throw new ClientError('overloaded', 'too many')
    }),
  )
  expect(answer).toMatchObject([503, { code: 'unavailable' }])
})

test('every built-in exception of another service reaches filters as its class, and only a refusal shows its text', async () => {
  expect(builtIn.length).toBeGreaterThan(20)
  for (const Exception of builtIn) {
    const status = new Exception().getStatus()
    const message = status < 500 ? 'the text' : 'The request could not be carried out.'
    const answer = await order((verdict) => verdict.transaction((tx) => tx.on('stock').raise(Exception.name)))
    expect(answer).toMatchObject([status, { statusCode: status, message }])
    expect(seen).toHaveBeenLastCalledWith(expect.any(Exception))
  }
})

test('a subclass that another service throws reaches filters as its built-in class, with its name as the code', async () => {
  const answer = await order((verdict) => verdict.transaction((tx) => tx.on('stock').raise('SeatNotFound')))
  expect(answer).toEqual([404, { statusCode: 404, code: 'SeatNotFound', message: 'the text' }])
  expect(seen).toHaveBeenCalledWith(expect.any(NotFoundException))
})

test.each(['graphql', 'rpc', 'ws'])('a handler of the type %s gets the same exception as a route', async (type) => {
  const controller = app.get(OrdersController)
  const resolve = app
    .get(ExternalContextCreator)
    .create(controller, () => controller.place(), 'place', undefined, undefined, undefined, undefined, undefined, type)
  work = (verdict) => verdict.transaction((tx) => tx.on('stock').reserve('mug'))
  await expect(resolve()).rejects.toMatchObject({ name: 'GoneException', cause: { reason: { code: 'sold-out' } } })
})

describe.each(['graphql', 'rpc', 'ws'])('in a handler of the type %s', (type) => {
  @Catch(TransactionAborted, InDoubt)
  class TransactionFilter {
    catch(error: unknown): object {
      return { filtered: error }
    }
  }

  const soldOut: typeof work = (verdict) => verdict.transaction((tx) => tx.on('stock').reserve('mug'))

  class Plain {
    place(): unknown {
      return work(app.get(OrdersController).verdict)
    }
  }

  @UseFilters(new TransactionFilter())
  class FilteredClass extends Plain {}

  class FilteredMethod extends Plain {
    @UseFilters(new TransactionFilter())
    override place(): unknown {
      return super.place()
    }
  }

  /** Returns what the filters of the handler return or throw. */
  function handle(handler: Plain, run: typeof work): Promise<unknown> {
    work = run
    const unused = [undefined, undefined, undefined, undefined, undefined] as const
    const place = app
      .get(ExternalContextCreator)
      .create(handler as never, Reflect.get(handler, 'place'), 'place', ...unused, type)
    return place().catch((error: unknown) => error)
  }

  test.each([FilteredClass, FilteredMethod])(
    'a filter that names the error of a transaction gets it unchanged (%#)',
    async (Handler) => {
      expect(await handle(new Handler(), soldOut)).toMatchObject({
        filtered: { name: 'TransactionAborted', reason: { code: 'sold-out' } },
      })
      const cause = new NotFoundException()
      const own = await handle(new Handler(), (verdict) => verdict.transaction(() => Promise.reject(cause)))
      expect(own).toMatchObject({ filtered: { name: 'TransactionAborted', cause } })
      const inDoubt = await handle(new Handler(), (verdict) => Promise.reject(new InDoubt(verdict.newId(), 'no reply')))
      expect(inDoubt).toMatchObject({ filtered: { name: 'InDoubt' } })
    },
  )

  test('a global filter counts, unless the handler is a gateway', async () => {
    const filters = app.get(ApplicationConfig).getGlobalFilters()
    filters.push(new TransactionFilter())
    onTestFinished(() => void filters.pop())
    const name = type === 'ws' ? 'GoneException' : 'TransactionAborted'
    expect(await handle(new Plain(), soldOut)).toMatchObject({ filtered: { name } })
  })

  test('a catch-all filter can treat the exception as the error of the transaction, whose details are not serialized', async () => {
    const exception = await handle(new Plain(), soldOut)
    expect(exception).toBeInstanceOf(common.GoneException)
    expect(exception).toBeInstanceOf(TransactionAborted)
    expect(isTransactionAborted(exception) && exception.reason.code).toBe('sold-out')
    expect(Object.keys(Object(exception))).not.toContain('reason')
  })
})
