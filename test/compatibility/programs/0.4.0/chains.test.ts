// `orders` begins the transactions and calls `stock`, which calls `ledger`.

import { AsyncLocalStorage } from 'node:async_hooks'
import { afterCommit, type CallContext, type Contract, connect, defineParticipant, refuse, type Verdict } from 'verdict'
import {
  crashTest,
  type InProcess,
  memoryDatabase,
  memoryResource,
  type SimulatedSession,
  startInProcess,
} from 'verdict/testing'
import { afterAll, beforeAll, expect, test } from 'vitest'

type Orders = Contract<{
  count(key: string): Promise<unknown>
}>
type Stock = Contract<{
  reserve(key: string): Promise<unknown>
  reserveAndIgnoreErrors(key: string): Promise<void>
  reserveInJoin(key: string): Promise<unknown>
  callBack(key: string): Promise<unknown>
  circle(key: string): Promise<unknown>
  writeOff(key: string): Promise<void>
}>
type Ledger = Contract<{
  book(key: string): Promise<unknown>
  circle(key: string): Promise<unknown>
}>
type Context = SimulatedSession & CallContext

const tenantOfRequest = new AsyncLocalStorage<string>()
const tenantOfCall = new AsyncLocalStorage<unknown>()
const stores = { orders: memoryResource({}), stock: memoryResource({}), ledger: memoryResource({}) }
const stored = (key: string): unknown[] => [stores.stock.value(key), stores.ledger.value(key)]

async function reserve(key: string, { table, on }: Context): Promise<unknown> {
  await table.add(key, 1)
  return await on<Ledger>('ledger').book(key)
}

const participants = {
  orders: defineParticipant({
    name: 'orders',
    resource: stores.orders,
    callers: ['stock'],
    operations: {
      add: (key: string, { table }) => table.add(key, 1),
      count: (key: string, { table }) => table.get(key),
    },
  }),
  stock: defineParticipant({
    name: 'stock',
    resource: stores.stock,
    callers: ['orders', 'ledger', 'admin'],
    around({ operation, context: { caller } }, run) {
      if (operation === 'writeOff' && caller !== 'admin') throw refuse('forbidden', 'Only admin may.', { status: 403 })
      return run()
    },
    operations: {
      reserve,
      reserveAndIgnoreErrors: (key: string, context) => reserve(key, context).catch(() => undefined),
      reserveInJoin: (key: string): Promise<unknown> => clientOfStock.join(({ on }) => on<Ledger>('ledger').book(key)),
      callBack: (key: string, { on }) => on<Orders>('orders').count(key),
      circle: (key: string, { on }) => on<Ledger>('ledger').circle(key),
      writeOff: (key: string, { table }) => table.put(key, 0),
    },
  }),
  ledger: defineParticipant({
    name: 'ledger',
    resource: stores.ledger,
    callers: ['stock', 'orders'],
    around: ({ context }, run) => tenantOfCall.run(Reflect.get(context.metadata, 'tenant'), run),
    operations: {
      async book(key: string, { table, caller, owner, metadata }) {
        await table.add(key, 1)
        if (key.startsWith('unpaid')) throw refuse('no-credit')
        return { caller, owner, metadata, tenant: tenantOfCall.getStore() }
      },
      circle: (key: string, { on }) => on<Stock>('stock').writeOff(key),
    },
  }),
}

const running = new AsyncDisposableStack()
let inProcess: InProcess
let orders: Verdict
let clientOfStock: Verdict

beforeAll(async () => {
  inProcess = running.use(await startInProcess({ participants }))
  const metadata = () => ({ tenant: tenantOfRequest.getStore() })
  orders = running.use(await connect({ owner: 'orders', metadata }))
  clientOfStock = running.use(await connect({ owner: 'stock' }))
})
afterAll(() => running.disposeAsync())

test('a chain commits in all its services, and its last operation knows the caller, the owner and the metadata', async () => {
  const { value } = await tenantOfRequest.run('acme', () =>
    orders.transaction((tx) => tx.on<Stock>('stock').reserve('mug')),
  )
  expect(value).toEqual({ caller: 'stock', owner: 'orders', metadata: { tenant: 'acme' }, tenant: 'acme' })
  await inProcess.idle()
  expect(stored('mug')).toEqual([1, 1])
})

test('two services change the same row of a third in one transaction', async () => {
  await orders.transaction(async (tx) => {
    await tx.on<Ledger>('ledger').book('vase')
    await tx.on<Stock>('stock').reserve('vase')
  })
  await inProcess.idle()
  expect(stored('vase')).toEqual([1, 2])
})

test('a refusal at the end of a chain aborts the transaction, even if the service in the middle catches it', async () => {
  const placing = orders.transaction((tx) => tx.on<Stock>('stock').reserveAndIgnoreErrors('unpaid mug'))
  await expect(placing).rejects.toMatchObject({ reason: { code: 'no-credit', participant: 'ledger' } })
  await inProcess.idle()
  expect(stored('unpaid mug')).toEqual([undefined, undefined])
})

test('a service calls the owner back, and sees what the transaction has written there', async () => {
  const { value } = await orders.transaction(async (tx) => {
    await tx.on<typeof participants.orders>('orders').add('plate')
    return await tx.on<Stock>('stock').callBack('plate')
  })
  expect(value).toBe(1)
})

test('a cycle of calls aborts the transaction', async () => {
  const circling = orders.transaction((tx) => tx.on<Stock>('stock').circle('bowl'))
  await expect(circling).rejects.toMatchObject({ reason: { code: 'nested-call' } })
})

test('callers refuses an owner that is not listed, also at the end of a chain', async () => {
  await using admin = await connect({ owner: 'admin' })
  const notAllowed = { reason: { code: 'call-not-allowed' } }
  await expect(admin.transaction((tx) => tx.on<Ledger>('ledger').book('cup'))).rejects.toMatchObject(notAllowed)
  await expect(admin.submit([admin.call<Ledger>('ledger').book('cup')])).rejects.toMatchObject(notAllowed)
  await expect(admin.transaction((tx) => tx.on<Stock>('stock').reserve('cup'))).rejects.toMatchObject(notAllowed)
  await inProcess.idle()
  expect(stored('cup')).toEqual([undefined, undefined])
})

test('around lets only one caller use an operation', async () => {
  await using admin = await connect({ owner: 'admin' })
  const writeOff = (client: Verdict) => client.transaction((tx) => tx.on<Stock>('stock').writeOff('jug'))
  await expect(writeOff(orders)).rejects.toMatchObject({ status: 403, reason: { code: 'forbidden' } })
  await writeOff(admin)
  await inProcess.idle()
  expect(stores.stock.value('jug')).toBe(0)
})

test('join begins a transaction if there is none, and returns the value of its callback', async () => {
  const booked = await orders.join(({ on }) => on<Ledger>('ledger').book('pot'), { retry: 'contention' })
  expect(booked).toMatchObject({ caller: 'orders', owner: 'orders' })
  await orders.join(({ after }) => after<Ledger>('ledger').book('pot'))
  await inProcess.idle()
  expect(stores.ledger.value('pot')).toBe(2)
})

test('join throws the error of its callback, and aborts', async () => {
  const error = new RangeError('The order is too large.')
  const joining = orders.join(async ({ on }) => {
    await on<Stock>('stock').reserve('pan')
    throw error
  })
  await expect(joining).rejects.toBe(error)
  await inProcess.idle()
  expect(stored('pan')).toEqual([undefined, undefined])
})

test('join takes part in the surrounding transaction, in a callback and in an operation', async () => {
  const announced: string[] = []
  const place = (key: string, isPaid: boolean) =>
    orders.transaction(async () => {
      const booked = await orders.join(({ on }) => {
        afterCommit(() => void announced.push(key))
        return on<Stock>('stock').reserveInJoin(key)
      })
      if (!isPaid) throw new Error('The customer has not paid.')
      return booked
    })
  await expect(place('fork', false)).rejects.toMatchObject({ name: 'TransactionAborted' })
  expect((await place('knife', true)).value).toMatchObject({ caller: 'stock', owner: 'orders' })
  await inProcess.idle()
  expect([stores.ledger.value('fork'), stores.ledger.value('knife')]).toEqual([undefined, 1])
  await expect.poll(() => announced).toEqual(['knife'])
})

test('the crash kit tests the middle of a chain with a stand-in', async () => {
  let database = memoryDatabase({ tea: 0 })
  const seen = new Set<string>()
  const report = await crashTest({
    define: () =>
      defineParticipant({
        name: 'stock',
        resource: memoryResource(database),
        callers: ['orders', 'cart'],
        around({ context: { owner, caller, metadata } }, run) {
          seen.add(JSON.stringify([owner, caller, metadata]))
          return run()
        },
        operations: { reserve },
      }),
    call: { operation: 'reserve', input: 'tea' },
    reset: () => {
      database = memoryDatabase({ tea: 0 })
    },
    state: () => database.value('tea'),
    owner: 'orders',
    caller: 'cart',
    metadata: { tenant: 'acme' },
    standIns: { ledger: { book: (key: string) => ({ key }) } },
  })
  report.assert()
  expect([...seen]).toEqual([JSON.stringify(['orders', 'cart', { tenant: 'acme' }])])
})
