import { expect, test } from 'vitest'
import { advice, block, file } from './harness/manual.ts'
import { testRecipes } from './harness/recipes.ts'
import { expectTrueReplies, stockOperations, webService, withOrderRoute } from './library-programs.ts'

advice('docs/guides/libraries.md', "Add a listener with `boss.on('error', …)`")
advice('docs/guides/libraries.md', 'Call `createQueue` at startup')

const orders = webService(`
  import { PgBoss } from 'pg-boss'
  const pool = new Pool({ connectionString }).on('error', () => {})
  const boss = await new PgBoss(connectionString).on('error', () => {}).start()
  await boss.createQueue('invoice', { retryLimit: 100 })
  await boss.createQueue('deferred')
  async function enqueue(input, { attempt }) {
    await boss.send('deferred', { way: 'db' }, { db })
    await outside(() => boss.send('deferred', { way: 'outside' }))
    if (attempt === 1) throw new Error('The first attempt fails.')
  }
  const verdict = await startService({ name: 'orders', database: pool, callers: [], operations: { enqueue } })
  async function writeInvoice(tx, { sku }) {
    await pool.query('insert into invoices values ($1, $2)', [sku, await tx.on('stock').free({ sku })])
  }
  ${withOrderRoute(block('docs/guides/libraries.md', 'executeSql'))}
  ${block('docs/guides/libraries.md', 'boss.work')}
  app.post('/deferred', async (request, response) => {
    await verdict.transaction((tx) => tx.after('orders').enqueue({}))
    response.sendStatus(201)
  })`)

const getSystem = testRecipes(
  {
    databases: {
      orders: { schema: 'create table invoices (sku text, free integer)' },
      stock: { schema: file('examples/quickstart/stock.sql') },
    },
    services: { stock: { code: stockOperations }, orders: { code: orders } },
  },
  [
    {
      promise: 'a job exists only if its transaction commits, and its worker writes one true invoice',
      writes: ['orders', 'stock'],
      async prepare({ round }) {
        await awaitWorker() // so that the fault meets the order, and not an earlier job
        await addItem(`${round}`)
      },
      request: ({ system, round }) => system.post('orders', '/orders', { sku: `${round}` }),
      async check(result) {
        const { system, round } = result
        const jobs = await jobsOf(`${round}`)
        const items = await system.database('stock').query(`select free from items where sku = '${round}'`)
        expect(items).toEqual([{ free: 1 - jobs.length }])
        expectTrueReplies(result, jobs.length, 1)
        await awaitWorker()
        expect(await invoicesOf(`${round}`)).toEqual(jobs.map(() => ({ free: 0 })))
      },
    },
  ],
)

const query = (text: string): Promise<Record<string, unknown>[]> => getSystem().database('orders').query(text)
const jobsOf = (sku: string) => query(`select state, retry_count from pgboss.job where data->>'sku' = '${sku}'`)
const invoicesOf = (sku: string) => query(`select free from invoices where sku = '${sku}'`)

async function addItem(sku: string): Promise<void> {
  await getSystem().database('stock').query(`insert into items values ('${sku}', 1)`)
}

async function awaitWorker(): Promise<void> {
  await expect
    .poll(() => query("select state from pgboss.job where name = 'invoice' and state <> 'completed'"))
    .toEqual([])
}

test('a worker that gets its job before stock has applied the commit still sees the reservation', async () => {
  await addItem('early')
  const hasTried = async () =>
    (await jobsOf('early')).some((job) => job['state'] === 'completed' || job['retry_count'] !== 0)
  const tried = expect
    .poll(hasTried)
    .toBe(true)
    .then(() => 'send' as const)
  using trap = getSystem()
    .database('stock')
    .proxy.before(/commit prepared/i, () => tried)
  await getSystem().post('orders', '/orders', { sku: 'early' })
  await tried
  await awaitWorker()
  expect(trap.isHit).toBe(true)
  expect(await invoicesOf('early')).toEqual([{ free: 0 }])
})

test('a job that is delivered twice writes one invoice', async () => {
  await getSystem().post('orders', '/orders', { sku: 'mug' })
  await expect.poll(() => jobsOf('mug')).toMatchObject([{ state: 'completed' }])
  await query("update pgboss.job set state = 'retry' where data->>'sku' = 'mug'")
  await awaitWorker()
  expect(await invoicesOf('mug')).toHaveLength(1)
})

test('a deferred call that is retried adds one job with db, and two in outside', async () => {
  advice('docs/guides/libraries.md', 'so that a failed attempt leaves no job behind')
  advice('docs/guides/libraries.md', 'each retry adds another one')
  await getSystem().post('orders', '/deferred')
  const ways = () => query("select data->>'way' as way from pgboss.job where name = 'deferred' order by 1")
  await expect.poll(ways).toEqual([{ way: 'db' }, { way: 'outside' }, { way: 'outside' }])
})
