import { execFile } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempDisposableSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { beforeAll, describe, expect, test } from 'vitest'
import { root } from '../readme/program.ts'
import { advice, block, file } from './harness/manual.ts'
import { type Recipe, testRecipes } from './harness/recipes.ts'
import type { Reply, System, SystemOptions } from './harness/system.ts'
import { awaitCalls } from './outbox/programs.ts'
import { type Stream, startStream } from './outbox/receivers.ts'

const main = file('examples/nestjs/operations/orders/main.ts')
const items = file('examples/nestjs/operations/stock/items.service.ts')
const schema = file('examples/nestjs/operations/stock.sql') + file('examples/nestjs/operations/orders.sql')

function verdictModule(options: string): string {
  return `import { DataSource } from 'typeorm'
    import { VerdictModule } from 'verdict/nestjs'
    const useFactory = (database) => ({ database, ${options} })
    export const verdictModule = VerdictModule.forRootAsync({ inject: [DataSource], useFactory })`
}

const withCalls = verdictModule("name: 'orders', calls: { stock: process.env.STOCK_URL }")

const checkout = `import { Injectable } from '@nestjs/common'
  import { DataSource } from 'typeorm'
  import { InjectVerdict } from 'verdict/nestjs'
  @Injectable()
  export class CheckoutService {
    constructor(private readonly source: DataSource, @InjectVerdict() private readonly verdict) {}
    async place(sku: string) {
      await this.verdict.transaction(async () => {
        await this.source.query('insert into orders (sku) values ($1)', [sku])
        await fetch(process.env.STOCK_URL + '/items/' + sku, { method: 'POST' })
      })
    }
  }`

/** A root module, whose route calls one method of `Service`. */
function rootModule(imports: string, path: string, method: string, entities = ''): string {
  return `${imports}
    import { Controller, Module, Param, Post } from '@nestjs/common'
    import { TypeOrmModule } from '@nestjs/typeorm'
    import { verdictModule } from './verdict.js'
    @Controller('${path}')
    class Routes {
      constructor(private readonly service: Service) {}
      @Post(':sku') post(@Param('sku') sku: string) { return this.service.${method}(sku) }
    }
    const database = TypeOrmModule.forRoot({ type: 'postgres', url: process.env.DATABASE_URL, entities: [${entities}] })
    @Module({ imports: [database, verdictModule], controllers: [Routes], providers: [Service] })
    export class AppModule {}`
}

/** Its routes know nothing of Verdict. The limit on orders holds only if a conflict is found and retried. */
const intercepted = `import { Body, ConflictException, Controller, Module, Param, Post, Res } from '@nestjs/common'
  import { APP_INTERCEPTOR } from '@nestjs/core'
  import { TypeOrmModule } from '@nestjs/typeorm'
  import { DataSource } from 'typeorm'
  import { inTransaction } from 'verdict'
  import { TransactionInterceptor } from './interceptor.js'
  import { verdictModule } from './verdict.js'
  @Controller()
  class Routes {
    constructor(private readonly source: DataSource) {}
    @Post('orders/:sku') async place(@Param('sku') sku: string) {
      await this.source.transaction((manager) => manager.query('insert into orders (sku) values ($1)', [sku]))
      await fetch(process.env.STOCK_URL + '/items/' + sku, { method: 'POST' })
    }
    @Post('limited') async limited(@Body() { sku }) {
      const earlier = await this.source.query('select from orders where sku = $1', [sku])
      if (earlier.length > 0) throw new ConflictException('Only one for each customer.')
      await this.source.query('select pg_sleep(0.1)')
      await this.source.query('insert into orders (sku) values ($1)', [sku])
    }
    @Post('res') res(@Body() _, @Res() response) { response.json(inTransaction()) }
    @Post('passthrough') passthrough(@Res({ passthrough: true }) _) { return [inTransaction()] }
  }
  @Module({
    imports: [TypeOrmModule.forRoot({ type: 'postgres', url: process.env.DATABASE_URL }), verdictModule],
    controllers: [Routes],
    providers: [{ provide: APP_INTERCEPTOR, useClass: TransactionInterceptor }],
  })
  export class AppModule {}`

const sources = {
  'interceptor/orders/main.ts': main,
  'interceptor/orders/interceptor.ts': file('test/examples/nestjs/orders/transaction.interceptor.ts'),
  'interceptor/orders/verdict.ts': withCalls,
  'interceptor/orders/app.module.ts': intercepted,
  'payment/orders/main.ts': file('test/examples/nestjs/payment/orders/serve-payments.ts'),
  'payment/orders/payments.controller.ts': block('docs/guides/nestjs.md', '// orders/payments.controller.ts'),
  'payment/orders/with-calls.ts': block('docs/guides/nestjs.md', '// orders/with-calls.ts'),
  'payment/wallet/with-routes.ts': block('docs/guides/nestjs.md', '// wallet/with-routes.ts'),
  'routes/stock/main.ts': main,
  'routes/stock/service.ts': items,
  'routes/stock/verdict.ts': verdictModule("name: 'stock', routes: ['POST /items/:sku'], callers: ['orders']"),
  'routes/stock/app.module.ts': rootModule(
    "import { Item, ItemsService as Service } from './service.js'",
    'items',
    'reserve',
    'Item',
  ),
  'routes/orders/main.ts': main,
  'routes/orders/service.ts': checkout,
  'routes/orders/verdict.ts': withCalls,
  'routes/orders/app.module.ts': rootModule(
    "import { CheckoutService as Service } from './service.js'",
    'orders',
    'place',
  ),
}

let built: string

// Node cannot run decorators, so the programs are compiled first.
beforeAll(async () => {
  const folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-nestjs-'))
  const { path } = folder
  for (const name of ['package.json', 'tsconfig.json']) cpSync(join(root, 'examples/nestjs', name), join(path, name))
  cpSync(join(root, 'examples/nestjs/services'), join(path, 'services/example'), { recursive: true })
  cpSync(join(root, 'examples/nestjs/operations'), join(path, 'services/operations'), { recursive: true })
  cpSync(join(root, 'test/examples/nestjs/payment'), join(path, 'services/payment'), { recursive: true })
  for (const [name, text] of Object.entries(sources)) {
    mkdirSync(dirname(join(path, 'services', name)), { recursive: true })
    writeFileSync(join(path, 'services', name), text)
  }
  symlinkSync(join(root, 'test/node_modules'), join(path, 'node_modules'))
  await promisify(execFile)(join(root, 'infra/node_modules/.bin/tsc'), ['-p', path, '--noCheck'])
  built = join(path, 'built/services')
  symlinkSync(join(root, 'examples/nestjs/node_modules'), join(built, 'example/node_modules'))
  return () => folder.remove()
})

function servicesIn(folder: string, ready: RegExp, called = 'stock'): SystemOptions['services'] {
  const service = (name: string) => ({
    ready,
    code: `process.env.NATS_URL = process.env.VERDICT_NATS_URL
      await import(process.env.BUILT + '/${folder}/${name}/main.js')
      console.log('imported')`,
  })
  return { [called]: service(called), orders: service('orders') }
}

const selling: Recipe = {
  promise: 'the last item is sold once, and the responses are true',
  writes: ['orders', 'stock'],
  prepare: ({ system, round }) => system.database('stock').query(`insert into items values ('${round}', 1)`),
  request: ({ system, round }) => system.post('orders', `/orders/${round}`),
  async check({ system, round, fault, replies }) {
    const { length } = await system.database('orders').query(`select from orders where sku = '${round}'`)
    expect(await system.database('stock').query(`select free from items where sku = '${round}'`)).toEqual([
      { free: 1 - length },
    ])
    if (fault === 'in doubt') return expect(replies).toMatchObject([{ status: 500, body: { code: 'in-doubt' } }])
    expect(length, JSON.stringify(replies)).toBe(fault === 'abort' ? 0 : 1)
    expect(replies.filter(({ status }) => status !== 409)).toMatchObject([{ status: fault === 'abort' ? 503 : 201 }])
  },
}

function pay(system: System, user: string, cents: number, key: string): Promise<Reply> {
  return system.post('orders', '/payments', { cents }, { 'x-user': user, 'idempotency-key': key })
}

/** The payments of a user, what the wallet has debited, and the number of emails. */
async function booksOf(system: System, user: string): Promise<object> {
  await awaitCalls(system, 'orders')
  const read = (database: string, what: string) =>
    system.database(database).query(`select ${what} where user_id = '${user}'`)
  return {
    payments: await read('orders', 'id, paid from payments'),
    debited: await read('wallet', 'spent from wallets'),
    mails: (await read('orders', 'from mails')).length,
  }
}

describe('the payment of the guide', () => {
  const running = testRecipes(
    {
      databases: { orders: {}, wallet: {} },
      services: servicesIn('payment', /^Listening/, 'wallet'),
      setUp: async () => ({ BUILT: built }),
    },
    [
      {
        promise: 'each customer pays once and gets one email, although all use the same key',
        writes: ['orders', 'wallet'],
        isRepeated: true,
        request: ({ system, round }, customer) => pay(system, `${round}-${customer}`, 30, 'the same key'),
        async check({ system, round, replies }) {
          for (const [customer, own] of Map.groupBy(replies, (reply) => reply.customer)) {
            const final = own.filter(({ status }) => status < 500)
            const userId = `${round}-${customer}`
            const { id } = Object(final[0]?.body)
            expect(final).toEqual(
              final.map(() => ({ customer, status: 201, body: { id, userId, cents: 30, paid: true } })),
            )
            expect(await booksOf(system, userId), JSON.stringify(own)).toEqual({
              payments: [{ id, paid: true }],
              debited: [{ spent: 30 }],
              mails: 1,
            })
          }
        },
      },
    ],
  )

  test('records a decline once, without a debit or an email', async () => {
    const [one, other] = await Promise.all([1, 2].map(() => pay(running(), 'poor', 500, 'decline')))
    expect([one, other]).toMatchObject([{ status: 402, body: { paid: false } }, one])
    expect(await booksOf(running(), 'poor')).toMatchObject({ payments: [{ paid: false }], debited: [], mails: 0 })
  })

  test('responds with 503 while the wallet is down, and pays when the request is repeated', async () => {
    advice('docs/guides/nestjs.md', 'If the wallet is down, the client gets 503.')
    const system = running()
    await system.service('wallet').stop()
    expect(await pay(system, 'patient', 30, 'outage')).toMatchObject({ status: 503, body: { code: 'unavailable' } })
    await system.service('wallet').start()
    expect(await pay(system, 'patient', 30, 'outage')).toMatchObject({ status: 201 })
    expect(await booksOf(system, 'patient')).toMatchObject({ payments: [{}], debited: [{ spent: 30 }], mails: 1 })
  })
})

describe.each(['routes', 'operations'])('a transaction over %s', (folder) => {
  testRecipes(
    {
      databases: { orders: { schema }, stock: { schema } },
      services: servicesIn(folder, /^Listening/),
      setUp: async () => ({ BUILT: built }),
    },
    [selling],
  )
})

describe('the interceptor', () => {
  const services = { ...servicesIn('interceptor', /^Listening/), stock: servicesIn('routes', /^Listening/)['stock'] }
  const running = testRecipes(
    {
      databases: { orders: { schema }, stock: { schema } },
      services: services as SystemOptions['services'],
      setUp: async () => ({ BUILT: built }),
    },
    [selling],
  )

  test('responds with a neutral error if a vote fails after the handler has returned', async () => {
    const system = running()
    await system.database('stock').query("insert into items values ('twice', 2)")
    await system
      .database('orders')
      .query("alter table orders add exclude (sku with =) where (sku = 'twice') deferrable initially deferred")
    expect(await system.post('orders', '/orders/twice')).toMatchObject({ status: 201 })
    expect(await system.post('orders', '/orders/twice')).toEqual({
      status: 500,
      body: { statusCode: 500, code: 'internal', message: 'The request could not be carried out.' },
    })
    await system.settle()
    expect(await system.database('stock').query("select free from items where sku = 'twice'")).toEqual([{ free: 1 }])
  })

  test('retries the request that has lost a conflict', async () => {
    const replies = await Promise.all([1, 2].map(() => running().post('orders', '/limited', { sku: 'limited' })))
    expect(replies.toSorted((a, b) => a.status - b.status)).toMatchObject([
      { status: 201 },
      { status: 409, body: { message: 'Only one for each customer.' } },
    ])
  })

  test('leaves out a route that responds by itself', async () => {
    expect(await running().post('orders', '/res')).toEqual({ status: 201, body: false })
    expect(await running().post('orders', '/passthrough')).toEqual({ status: 201, body: [true] })
  })
})

describe('the example', () => {
  let stream: Stream
  testRecipes(
    {
      databases: {
        orders: { schema: file('examples/nestjs/orders.sql') },
        stock: { schema: file('examples/nestjs/stock.sql') },
      },
      services: servicesIn('example', /^imported/),
      async setUp(end) {
        stream = await startStream(end)
        return { BUILT: built, BROKER_URL: stream.url }
      },
    },
    [
      {
        ...selling,
        promise: 'the last item is sold once, and exactly the committed orders have an event',
        request: ({ system, round }) => system.post('orders', '/orders', { sku: `${round}`, quantity: 1 }),
        async check(result) {
          await selling.check(result)
          await awaitCalls(result.system, 'orders')
          const events = (await stream.read()).toSorted((a, b) => Number(a['id']) - Number(b['id']))
          expect(events).toEqual(await result.system.database('orders').query('select * from orders order by id'))
        },
      },
    ],
  )
})
