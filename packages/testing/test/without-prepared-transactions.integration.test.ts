import { connect } from '@verdict/client'
import { defineParticipant, type Observer, refuse, type Serving } from '@verdict/participant'
import { postgres } from '@verdict/postgres'
import type { OperationContract } from '@verdict/protocol'
import pg from 'pg'
import { afterAll, beforeAll, beforeEach, expect, test, vi } from 'vitest'
import { type PostgresServer, startPostgres } from '../../../infra/servers/postgres.ts'
import { type InProcess, memoryDatabase, memoryResource, startInProcess } from '../src/index.ts'

// `orders` runs on a PostgreSQL whose max_prepared_transactions is 0. The resource of `stock` can prepare.

interface Stock {
  readonly name: 'stock'
  readonly operations: { readonly take: OperationContract<string, void> }
}

const stock = defineParticipant({
  name: 'stock',
  resource: memoryResource(memoryDatabase()),
  operations: {
    take: async (id: string, { table }) => void (await table.add(id, 1)),
    taken: async (id: string, { table }) => Number((await table.get(id)) ?? 0),
  },
})

const resourceOn = (db: pg.Pool) => postgres(db, { preparedTransactions: false })

const defineOrders = (resource: ReturnType<typeof resourceOn>) =>
  defineParticipant({
    name: 'orders',
    resource,
    operations: {
      place: async (id: string, { db }) => void (await db.query('insert into placed values ($1)', [id])),
      count: async (_: undefined, { db }) => (await db.query('select from placed')).rowCount,
      forward: (id: string, { after }) => after<Stock>('stock').take(id),
      decline(_id: string): void {
        throw refuse('declined')
      },
      tick: async (_: undefined, { db }) => void (await db.query('insert into ticks values (1)')),
    },
    schedules: { tick: '0 3 1 1 *' },
  })

interface Services {
  orders: ReturnType<typeof defineOrders>
  stock: typeof stock
}

let server: PostgresServer
let pool: pg.Pool
let resource: ReturnType<typeof resourceOn>
let orders: Services['orders']
let verdict: InProcess
let client: Awaited<ReturnType<typeof connect<Services>>>
let servingOrders: Serving
let servingStock: Serving
const failures: string[] = []

const onEvent: Observer = (event) => {
  if (event.kind === 'failed') failures.push(`${event.what}: ${String(event.error)}`)
}
const serveOrders = () => orders.serve({ world: verdict.world, onEvent, settings: { callLookMs: 50 } })

beforeAll(async () => {
  server = await startPostgres({ maxPreparedTransactions: 0 })
  pool = new pg.Pool({ connectionString: server.url })
  await pool.query('create table placed (id text); create table ticks (n int)')
  resource = resourceOn(pool)
  orders = defineOrders(resource)
  verdict = await startInProcess()
  servingOrders = await serveOrders()
  servingStock = await stock.serve({ world: verdict.world })
  client = await connect<Services>({ owner: 'shop', world: verdict.world })
})
afterAll(async () => {
  await client.close()
  await Promise.all([servingOrders.stop(), servingStock.stop()])
  await verdict.stop()
  await pool.end()
  await server.stop()
})
beforeEach(async () => {
  failures.length = 0
  await pool.query("delete from placed; delete from verdict.call where participant = 'orders'")
})

const place = (id: string) => pool.query('insert into placed values ($1)', [id])
const placed = async () => (await pool.query('select id from placed order by id')).rows.map(({ id }) => id)
const waiting = async () => (await pool.query("select * from verdict.call where participant = 'orders'")).rows
const taken = async (id: string) => (await client.transaction((tx) => tx.on('stock').taken(id))).value
const namesSetting = expect.stringContaining('max_prepared_transactions')

test('the service commits as the only writer, alone, beside a reader and in a submit', async () => {
  await client.transaction(() => place('a'))
  await client.transaction(async (tx) => Promise.all([tx.on('stock').taken('b'), place('b')]))
  await client.submit([client.call('orders').place('c')])
  expect(await placed()).toEqual(['a', 'b', 'c'])
})

test('the service reads in transactions that the log decides', async () => {
  const id = client.newId()
  await client.transaction((tx) => Promise.all([tx.on('orders').count(), tx.on('stock').take('read')]), { id })
  await client.submit([client.call('orders').count(), client.call('stock').take('read')])
  expect(await taken('read')).toBe(2)
})

test('the service runs its own deferred calls, compensations and scheduled calls', async () => {
  await client.transaction(async (tx) => {
    await place('a')
    tx.after('orders').place('b')
    tx.after('orders', { otherwise: client.call('orders').place('c') }).decline('c')
  })
  await client.submit([client.call('orders').place('d')], { after: [client.call('orders').place('e')] })
  await vi.waitFor(async () => expect(await placed()).toEqual(['a', 'b', 'c', 'd', 'e']))
  await vi.waitFor(async () => expect((await pool.query('select from verdict.schedule')).rowCount).not.toBe(0))
  await servingOrders.stop()
  await pool.query("update verdict.schedule set last = last - interval '1 year'")
  servingOrders = await serveOrders()
  await vi.waitFor(async () => expect((await pool.query('select from ticks')).rowCount).toBe(1))
})

test.each<[string, (id: string) => Promise<unknown>]>([
  ['a second writer', (id) => client.transaction((tx) => Promise.all([place(id), tx.on('stock').take(id)]))],
  ['a kept id', (id) => client.transaction(() => place(id), { id: client.newId() })],
  [
    'a setting',
    (id) => client.transaction((tx) => Promise.all([place(id), tx.set(client.setting<string>('last'), id)])),
  ],
  ['tx.id and a reader', (id) => client.transaction((tx) => Promise.all([place(tx.id), tx.on('stock').taken(id)]))],
  [
    'a submit to two services',
    (id) => client.submit([client.call('orders').place(id), client.call('stock').taken(id)]),
  ],
  [
    'a call that the callback defers to another service',
    (id) => client.transaction((tx) => place(id).then(() => tx.after('stock').take(id))),
  ],
  ['a call that an operation defers to another service', (id) => client.submit([client.call('orders').forward(id)])],
  [
    'a call that a submit defers to another service',
    (id) => client.submit([client.call('orders').place(id)], { after: [client.call('stock').take(id)] }),
  ],
  [
    'a compensation at another service',
    (id) => client.transaction((tx) => tx.after('orders', { otherwise: client.call('stock').take(id) }).decline(id)),
  ],
])('a transaction aborts without effect, and names the setting, if it has %s', async (id, run) => {
  const reason = { code: 'resource-refused', retryable: false, message: namesSetting }
  await expect(run(id)).rejects.toMatchObject({ name: 'TransactionAborted', reason })
  expect([await placed(), await waiting(), await taken(id)]).toEqual([[], [], 0])
})

test('a callback that only reads the database can defer a call to another service, which stores it', async () => {
  await client.transaction(async (tx) => {
    await pool.query('select from placed')
    tx.after('stock').take('deferred')
  })
  await vi.waitFor(async () => expect(await taken('deferred')).toBe(1))
})

test('a deferred call that defers to another service fails with a logged reason, and stays', async () => {
  await client.transaction((tx) => tx.after('orders').forward('chained'))
  await vi.waitFor(() => expect(failures).toContainEqual(namesSetting))
  await vi.waitFor(async () =>
    expect(await waiting()).toMatchObject([{ operation: 'forward', reason: { message: namesSetting } }]),
  )
})

test('a call that another service stored while this one was down is delivered', async () => {
  await servingOrders.stop()
  await client.transaction(async (tx) => {
    await tx.local(stock, ({ table }) => table.add('stored', 1))
    tx.after('orders').place('stored')
  })
  servingOrders = await serveOrders()
  await verdict.idle()
  expect([await placed(), await waiting()]).toEqual([['stored'], []])
})

test('a received call whose compensation cannot be forwarded stays, with its compensation and the reason', async () => {
  await client.transaction(async (tx) => {
    await tx.local(stock, ({ table }) => table.add('stored', 1))
    tx.after('orders', { otherwise: client.call('stock').take('undone') }).decline('undone')
  })
  const stays = { operation: 'decline', otherwise: expect.any(Buffer), reason: { message: namesSetting } }
  await vi.waitFor(async () => expect(await waiting()).toMatchObject([stays]))
  expect(failures).toContainEqual(expect.stringContaining('undoing a deferred call'))
})

test('a call for another service that was stored before the option was set stays, and the log names the setting', async () => {
  await client.transaction((tx) => tx.after('orders', { delayMs: 3_600_000 }).place('earlier'))
  await servingOrders.stop()
  await pool.query(
    "update verdict.call set called = 'stock', operation = 'take', due = now(), at = null where participant = 'orders'",
  )
  servingOrders = await serveOrders()
  await vi.waitFor(() => expect(failures).toContainEqual(namesSetting))
  expect([await waiting(), await taken('earlier')]).toMatchObject([[{ called: 'stock' }], 0])
})

test('the health check does not report max_prepared_transactions', async () => {
  expect((await resource.examine?.())?.findings).toEqual([])
})
