import { expect, test } from 'vitest'
import { advice, block, file } from './harness/manual.ts'
import { type Result, type Round, testRecipes } from './harness/recipes.ts'
import { perRound, serveScripts, splitScript, withPool } from './script-routes.ts'

const schema = file('examples/typed-operations/stock.sql') + file('examples/typed-operations/orders.sql')
const order = splitScript(file('examples/typed-operations/orders.ts'))
const local = splitScript(block('docs/guides/typed-operations.md', 'tx.local(verdict'))

const orders = `${order.start} ${serveScripts({
  order: perRound(order.work, 'mug').replace('await verdict.stop()', ''),
  submit: perRound(block('docs/guides/typed-operations.md', 'verdict.submit('), 'mug', 'anna'),
  ordered: perRound(block('docs/guides/isolation.md', '{ ordered: true }'), 'mug', 'anna'),
  ping: "await pool.query('select')",
})}`

// The transaction of the LMDB example also calls inventory.ts, which has enough for one customer.
const take = "await tx.on('inventory').add({ sku: 'mug', quantity: -10 })"
const embedded = `
  import { startService } from 'verdict'
  import { lmdb } from 'verdict/lmdb'
  ${local.start.replace("name: 'orders'", "name: 'embedded'")}
  ${serveScripts({
    order: perRound(local.work.replace('await tx.local', `${take}\n$&`), 'mug', 'order/4711'),
    read: `return (await verdict.transaction(async (tx) => ({
      left: await tx.on('inventory').add({ sku: 'mug-' + round, quantity: 0 }),
      orders: (await tx.local(verdict, ({ store }) => store.get('order/4711-' + round))) ? 1 : 0,
    }), { retry: 'retryable' })).value`,
  })}`

const payments = `${withPool}
  const charge = async ({ account, cents }) => {
    await pool.query('insert into charges values ($1, $2) on conflict (account) do update set cents = charges.cents + $2', [account, cents])
  }
  await startService({ name: 'payments', database: pool, callers: ['embedded', 'orders'], operations: { charge } })
  console.log('listens')`

const prepare = ({ system, round }: Round) =>
  system.database('stock').query(`insert into items values ('mug-${round}', 1)`)

/** Checks that the stock and the replies agree with the number of sales in another database. */
async function expectSold({ system, round, fault, replies }: Result, sold: number): Promise<void> {
  const items = await system.database('stock').query(`select free from items where sku = 'mug-${round}'`)
  expect(items).toEqual([{ free: 1 - sold }])
  if (fault === 'in doubt') return expect(replies).toMatchObject([{ body: { code: 'in-doubt' } }])
  expect(replies.filter(({ status }) => status === 200)).toHaveLength(sold)
  if (fault !== 'abort') expect(sold).toBe(1)
}

/** A service of the guide, which also lets `embedded` call it. */
const calledService = (code: string) => ({
  code: code.replace("callers: ['orders']", "callers: ['embedded', 'orders']"),
  ready: /is ready/,
})

const running = testRecipes(
  {
    databases: {
      orders: { schema },
      stock: { schema },
      payments: { schema: 'create table charges (account text primary key, cents int)' },
    },
    services: {
      stock: calledService(file('examples/typed-operations/stock.ts')),
      inventory: calledService(file('examples/typed-operations/inventory.ts')),
      payments: { code: payments },
      orders: { code: orders },
      embedded: { code: embedded },
    },
  },
  [
    {
      promise: 'an order and its reservation commit together',
      writes: ['orders', 'stock'],
      prepare,
      request: ({ system, round }) => system.post('orders', '/order', { round }),
      async check(result) {
        const rows = await result.system
          .database('orders')
          .query(`select from orders where sku = 'mug-${result.round}'`)
        await expectSold(result, rows.length)
      },
    },
    {
      promise: 'submit charges for what it reserves, also beside an ordered submit',
      writes: ['payments', 'stock'],
      prepare,
      request: ({ system, round }, customer) =>
        system.post('orders', customer === 1 ? '/submit' : '/ordered', { round }),
      async check(result) {
        const charges = await result.system
          .database('payments')
          .query(`select * from charges where account = 'anna-${result.round}'`)
        await expectSold(result, charges.reduce((sum, { cents }) => sum + Number(cents), 0) / 900)
      },
    },
    {
      promise: 'LMDB stores commit together with PostgreSQL',
      writes: ['stock'],
      isOnePhase: false,
      prepare,
      request: ({ system, round }) => system.post('embedded', '/order', { round }),
      async check(result) {
        const { body } = await result.system.post('embedded', '/read', { round: result.round })
        const stored = body as { left: number; orders: number }
        expect(stored.left).toBe(10 - 10 * stored.orders)
        await expectSold(result, stored.orders)
      },
    },
  ],
)

test('ordered submits on the same rows do not deadlock', async () => {
  advice('docs/guides/isolation.md', 'they never deadlock')
  await running().database('stock').query("insert into items values ('mug-0', 10)")
  const replies = await Promise.all(
    Array.from({ length: 10 }, () => running().post('orders', '/ordered', { round: 0 })),
  )
  expect(replies.filter(({ status }) => status !== 200)).toEqual([])
})

test('orders.ts survives a database restart after a query outside a transaction', async () => {
  await running().post('orders', '/ping')
  await running().database('orders').restart()
  expect(await running().post('orders', '/ping')).toMatchObject({ status: 200 })
})
