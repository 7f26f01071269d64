import 'reflect-metadata'
import {
  Controller,
  Inject,
  Injectable,
  Module,
  type NestApplicationOptions,
  type OnApplicationBootstrap,
  type OnApplicationShutdown,
  Post,
} from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { connect, type Verdict } from '@verdict/client'
import { defineParticipant, refuse } from '@verdict/participant'
import { memoryResource, startInProcess } from '@verdict/testing'
import { beforeEach, expect, test, vi } from 'vitest'
import { getVerdictToken, InjectVerdict, VerdictModule } from '../src/index.ts'
import { startApplication } from './applications.ts'

/** What happened, in this order. */
const steps: string[] = []
beforeEach(() => void steps.splice(0))

// The service `stock`, whose participant works with a provider that the service has.

@Module({})
class DatabaseModule implements OnApplicationShutdown {
  onApplicationShutdown(): void {
    steps.push('database closed')
  }
}

@Injectable()
class Shelf {
  mugs = 2
  take(count: number): number {
    if (this.mugs < count) throw refuse('sold-out')
    this.mugs -= count
    return this.mugs
  }
}

@Module({ imports: [DatabaseModule], providers: [Shelf] })
class ShelfModule {}

const defineStock = (shelf: Shelf) =>
  defineParticipant({
    name: 'stock',
    resource: memoryResource(),
    operations: { take: (count: number) => shelf.take(count) },
  })

const stockOptions = () => ({ name: 'stock' })

interface Services {
  stock: ReturnType<typeof defineStock>
}

/** Begins a transaction with its own participant as soon as the application has started, as a job does. */
@Injectable()
class Job implements OnApplicationBootstrap {
  @InjectVerdict() readonly verdict!: Verdict<Services>

  async onApplicationBootstrap(): Promise<void> {
    const { value } = await this.verdict.transaction((tx) => tx.on('stock').take(1))
    steps.push(`${value} left at the start`)
  }
}

@Module({
  imports: [
    ShelfModule,
    VerdictModule.forRootAsync({ useFactory: stockOptions, participant: { inject: [Shelf], useFactory: defineStock } }),
  ],
  providers: [Job],
})
class StockApp {}

// The service `orders`, which only begins transactions.

@Injectable()
class Orders {
  @InjectVerdict() readonly verdict!: Verdict<Services>

  async place(): Promise<string> {
    const { value } = await this.verdict.transaction(async (tx) => {
      await untilPaid
      return await tx.on('stock').take(1)
    })
    steps.push('order placed')
    return `${value} left`
  }
}

let untilPaid = Promise.resolve()

@Controller('orders')
class OrdersController {
  @Inject(Orders) readonly orders!: Orders

  @Post()
  async place(): Promise<string> {
    return await this.orders.place()
  }
}

@Module({
  imports: [VerdictModule.forRoot({ name: 'orders' })],
  providers: [Orders],
  controllers: [OrdersController],
})
class OrdersApp {}

const options: NestApplicationOptions = { logger: ['error'], abortOnError: false }

test('two applications of one process share a transaction, and end once their work is done', async () => {
  await using _ = await startInProcess()
  const stock = await NestFactory.createApplicationContext(StockApp, options)
  expect(steps).toEqual(['1 left at the start'])

  const orders = await NestFactory.create(OrdersApp, options)
  await orders.listen(0, '127.0.0.1')
  const paid = Promise.withResolvers<void>()
  untilPaid = paid.promise
  const begun = vi.spyOn(orders.get(Orders), 'place')
  const response = fetch(`${await orders.getUrl()}/orders`, { method: 'POST', headers: { connection: 'close' } })
  await vi.waitFor(() => expect(begun).toHaveBeenCalled())

  // Nest ends the process by the same signal once everything is closed.
  const ended = Promise.withResolvers<void>()
  vi.spyOn(process, 'kill').mockImplementation(() => {
    ended.resolve()
    return true
  })
  orders.enableShutdownHooks(['SIGUSR2'])
  process.emit('SIGUSR2')
  paid.resolve()
  expect(await (await response).text()).toBe('0 left')
  await ended.promise
  await expect(orders.get(Orders).place()).rejects.toMatchObject({ code: 'closed' })
  expect(steps).toEqual(['1 left at the start', 'order placed'])
  await stock.close()
})

test('a participant ends its branches before the database of its application closes', async () => {
  await using _ = await startInProcess()
  await using client = await connect<Services>({ owner: 'orders' })
  const stock = await NestFactory.createApplicationContext(StockApp, options)
  const [taken, paid] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const order = client.transaction(async (tx) => {
    await tx.on('stock').take(1)
    taken.resolve()
    await paid.promise
  })
  await taken.promise
  const closed = stock.close()
  const another = () => client.transaction((tx) => tx.on('stock').take(0), { budgetMs: 100 })
  await vi.waitFor(() => expect(another()).rejects.toMatchObject({ reason: { code: 'budget-spent' } }))
  steps.push('paid')
  paid.resolve()
  await order
  await closed
  expect(steps).toEqual(['1 left at the start', 'paid', 'database closed'])
})

test('a database without operations takes part under the name of the service', async () => {
  await using _ = await startInProcess()
  const app = await NestFactory.createApplicationContext(
    VerdictModule.forRoot({ name: 'orders', database: memoryResource() }),
    options,
  )
  const verdict = app.get<Verdict>(getVerdictToken())
  const calling = verdict.transaction((tx) => tx.on('orders')['place']?.())
  await expect(calling).rejects.toMatchObject({ reason: { code: 'unknown-operation', participant: 'orders' } })
  await app.close()
})

test.each([
  ['nothing', () => undefined],
  ['just a database', memoryResource],
])('a participant factory that returns %s fails the start with an explanation', async (_result, useFactory) => {
  await using _ = await startInProcess()
  const participant = { useFactory: useFactory as never }
  class App {}
  Module({ imports: [VerdictModule.forRootAsync({ useFactory: stockOptions, participant })] })(App)
  const starting = NestFactory.createApplicationContext(App, { ...options, logger: false })
  await expect(starting).rejects.toThrow('defineParticipant')
})

test('the compiler compares the parameters of a factory with what is injected', () => {
  // @ts-expect-error the factory takes a Shelf
  VerdictModule.forRootAsync({ useFactory: stockOptions, participant: { inject: [Job], useFactory: defineStock } })
})

test('two imports with the same options are one module if Nest compares their metadata, as Nest 10 does', async () => {
  await using _ = await startInProcess()
  const shelf = new Shelf()
  const options = {
    name: 'stock',
    database: memoryResource(),
    callers: [],
    operations: { take: (count: number) => shelf.take(count) },
  }
  @Module({ imports: [VerdictModule.forRoot(options), VerdictModule.forRoot(options)], providers: [Job] })
  class App {}
  const app = await NestFactory.createApplicationContext(App, {
    logger: false,
    abortOnError: false,
    moduleIdGeneratorAlgorithm: 'deep-hash',
  })
  await app.close()
  expect(steps).toEqual(['1 left at the start'])
})

test("the module's option retry is the default of the service's transactions", async () => {
  await using _verdict = await startInProcess()
  let calls = 0
  const take = (): number => {
    if (++calls === 1) throw refuse('stocktaking', 'Please try again.', { retryable: true })
    return calls
  }
  const stock = defineParticipant({ name: 'stock', resource: memoryResource(), operations: { take } })
  await using _served = await stock.serve()
  const imports = [VerdictModule.forRoot({ name: 'orders', retry: 'retryable' })]
  await using app = await startApplication<{ stock: typeof stock }>({ imports })
  expect(await app.verdict.transaction((tx) => tx.on('stock').take())).toMatchObject({ value: 2 })
})
