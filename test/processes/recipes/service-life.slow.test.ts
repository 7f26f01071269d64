// A service that is built from the parts takes orders, is migrated and stopped, and finally loses Verdict.
import { expect, test } from 'vitest'
import { verdict } from '../../../infra/servers/verdict.ts'
import { advice, block, file } from './harness/manual.ts'
import { testRecipes } from './harness/recipes.ts'
import { expectTrueReplies, webService } from './library-programs.ts'

const orders = webService(`
  import { once } from 'node:events'
  import { joinHttp } from 'verdict/http'
  import { postgres } from 'verdict/postgres'
  const pool = new Pool({ connectionString }).on('error', () => {})
  app.post('/cancellations', (request, response) => response.end())
  app.post('/orders', async ({ body: { sku, isLate } }, response) => {
    if (isLate) await Promise.all([once(process, 'SIGTERM'), console.log('awaits the signal')])
    await verdict.transaction(async () => {
      await pool.query('insert into orders (sku) values ($1)', [sku])
      await fetch(stockUrl + '/items/' + sku, { method: 'POST' })
    })
    response.sendStatus(201)
  })
  ${block('docs/guides/parts.md', "until: 'SIGTERM'")}
  process.once('SIGTERM', () => server.close(() => verdict.close()))`)

const stock = webService(`
  import { createPool } from 'mysql2/promise'
  const pool = createPool(connectionString)
  app.post('/items/:sku', async ({ params: { sku } }, response) => {
    const [{ affectedRows }] = await pool.query('update items set free = free - 1 where sku = ? and free > 0', [sku])
    response.sendStatus(affectedRows === 1 ? 201 : 409)
  })
  app.post('/keys', async (request, response) => {
    await verdict.transaction(async () => void (await pool.query('select 1')), { idempotencyKey: 'first' })
    response.sendStatus(201)
  })
  const verdict = await startService({ name: 'stock', database: pool, http: app, routes: ['POST /items/:sku'], callers: ['orders'] })`)

const reports = webService(`
  import { once } from 'node:events'
  const pool = new Pool({ connectionString: process.env.ORDERS_DATABASE_URL }).on('error', () => {})
  async function report() {
    await pool.query('select from orders')
    console.log('has read the orders')
    await once(process.stdin, 'data')
  }
  const outbox = { report: { budgetMs: 600_000 } }
  const verdict = await startService({ name: 'reports', database: pool, callers: [], operations: { report }, outbox })
  app.post('/reports', async (request, response) => {
    await verdict.transaction((tx) => tx.after('reports').report({}), { idempotencyKey: 'first' })
    response.sendStatus(201)
  })`)

const getSystem = testRecipes(
  {
    databases: {
      orders: { schema: file('examples/quickstart/orders.sql') },
      stock: {
        kind: 'MariaDB',
        schema: `set global transaction isolation level read committed;
          create table items (sku varchar(20) primary key, free integer); insert into items values ('mug', 100)`,
      },
    },
    services: { stock: { code: stock }, orders: { code: orders }, reports: { code: reports } },
  },
  [
    {
      promise: 'a service from the parts sells the last item once, and its responses are true',
      writes: ['orders', 'stock'],
      prepare: ({ system, round }) => system.database('stock').query(`insert into items values ('${round}', 1)`),
      request: ({ system, round }) => system.post('orders', '/orders', { sku: `${round}` }),
      async check(result) {
        const where = `where sku = '${result.round}'`
        const { length } = await result.system.database('orders').query(`select from orders ${where}`)
        expect(await result.system.database('stock').query(`select free from items ${where}`)).toEqual([
          { free: 1 - length },
        ])
        expectTrueReplies(result, length, 1)
      },
    },
  ],
)

const list = (command: string): Promise<string> =>
  verdict(getSystem().cluster.environment, ...command.split(' ').slice(1))

test('a migration behind a slow deferred call aborts no order, and succeeds when it is retried', async () => {
  const system = getSystem()
  const migrate = () => system.database('orders').query(block('docs/guides/schema-tools.md', 'lock_timeout'))
  await system.post('reports', '/reports')
  await system.service('reports').line(/has read the orders/)
  let isWaiting = true
  const failure = migrate()
    .catch(String)
    .finally(() => {
      isWaiting = false
    })
  const orderUntilEnd = async (): Promise<void> => {
    expect(await system.post('orders', '/orders', { sku: 'mug' })).toMatchObject({ status: 201 })
    if (isWaiting) await orderUntilEnd()
  }
  await orderUntilEnd()
  expect(await failure).toContain('lock timeout')
  system.service('reports').writeLine('finish')
  await expect.poll(() => migrate().then(() => 'migrated', String)).toBe('migrated')
})

test('an open request can still begin its transaction after SIGTERM', async () => {
  advice('docs/guides/parts.md', 'call its `close()` only after the HTTP server has closed')
  const service = getSystem().service('orders')
  const reply = getSystem().post('orders', '/orders', { sku: 'mug', isLate: true })
  await service.line(/awaits the signal/)
  await service.stop()
  expect(await reply).toMatchObject({ status: 201 })
  await service.start()
})

test('the checks before a removal show an unfinished commit', async () => {
  const database = getSystem().database('orders')
  const release = Promise.withResolvers<'send'>()
  using _trap = database.proxy.before(/commit prepared/i, () => release.promise)
  await getSystem().post('orders', '/orders', { sku: 'mug' })
  const prepared = await database.query(advice('docs/guides/removing.md', 'select gid from pg_prepared_xacts'))
  const command = advice('docs/guides/removing.md', 'verdict txn list --in-doubt')
  const listed = await list(command).catch(String)
  release.resolve('send')
  expect(prepared).toEqual([{ gid: expect.stringMatching(/^verdict_/) }])
  expect(listed).toContain('orders')
  await expect.poll(() => list(command)).not.toContain('orders')
})

test('the guides name all tables of Verdict, and a removal leaves only those of the services', async () => {
  const system = getSystem()
  const tablesOf = async (name: string): Promise<unknown[]> => {
    const select =
      "select table_name as name from information_schema.tables where table_schema in ('public', 'verdict', 'shop')"
    return (await system.database(name).query(select)).map((row) => row['name'])
  }
  advice('docs/guides/schema-tools.md', 'five tables in your database, and a sixth once you use idempotency keys')
  expect(await tablesOf('stock')).toHaveLength(1 + 5)
  await system.post('stock', '/keys')
  await system.post('reports', '/reports')
  expect(await tablesOf('orders')).toHaveLength(1 + 6)
  const external = [...block('docs/guides/schema-tools.md', 'externalTables').matchAll(/'(\w+)'/g)]
  expect(new Set(await tablesOf('stock'))).toEqual(new Set(['items', ...external.map(([, name]) => `verdict_${name}`)]))

  await system.settle()
  for (const service of system.services.values()) await service.terminate()
  const [postgres = '', mysql = ''] = block('docs/guides/removing.md', 'drop schema').split('-- MySQL and MariaDB')
  await system.database('orders').query(postgres)
  await system.database('stock').query(mysql)
  expect([await tablesOf('orders'), await tablesOf('stock')]).toEqual([['orders'], ['items']])
})
