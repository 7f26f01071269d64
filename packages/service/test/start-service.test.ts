import { declarations } from '@verdict/context'
import { allowedByOperator } from '@verdict/runtime/internal'
import { memoryResource, SimulatedDatabase, simulatedResource, startInProcess } from '@verdict/testing'
import { expect, expectTypeOf, onTestFinished, test, vi } from 'vitest'
import { type ServiceOptions, startService } from '../src/index.ts'

const servers = 'nats://127.0.0.1:1' // never used, because each mistake is found before
const database = memoryResource()
const http = (): void => undefined

test.each<[string, object, string]>([
  ['a misspelled option', { database, pasued: true }, 'Did you mean paused?'],
  ['the option of connect for the name', { owner: 'stock' }, 'Did you mean name?'],
  ['a missing name', { name: undefined }, 'name is missing'],
  ['a name with a space', { name: 'my stock' }, 'my stock'],
  ['a name in capitals', { database, name: 'STOCK' }, '1 to 24 characters'],
  ['a model of Objection', { database: Object.assign(() => undefined, { bindKnex: http }) }, 'Model.knex()'],
  ['a database that is not assigned yet', { database: undefined }, 'database is undefined'],
  ['a connection string', { database: 'postgres://db/stock' }, 'expected a pool of pg or mysql2'],
  ['a promise of a database', { database: Promise.resolve() }, 'expected a pool of pg or mysql2'],
  ['an ORM on SQLite', { database: { getDialect: () => 'sqlite' } }, 'database uses sqlite'],
  ['a client of postgres.js', { database: { unsafe: http } }, 'follow(database)'],
  ['routes without a database', { http, routes: ['POST /a'] }, 'requires database'],
  ['http without routes', { database, http, callers: ['orders'] }, 'http but no routes'],
  ['routes without callers', { database, http, routes: ['POST /a'] }, 'callers'],
  ['operations without callers', { database, operations: { refund() {} } }, 'operations but no callers'],
  ['calls as a list', { calls: ['stock'] }, 'expected the URL of each service'],
  ['a URL from a variable that is not set', { calls: { ledger: undefined } }, 'calls has no URL for ledger'],
  ['an unknown signal', { signals: ['SIGHUP'] }, 'signals is'],
])('the start fails for %s', async (_, options, message) => {
  await expect(startService({ name: 'stock', servers, ...options } as ServiceOptions)).rejects.toThrow(message)
})

test('the start fails if paused is the text of an environment variable', async () => {
  await using _verdict = await startInProcess()
  const options = { name: 'stock', database, paused: 'false' as never }
  await expect(startService(options)).rejects.toThrow('expected true or false')
})

test('operations have types, and the service is their contract and the participant of tx.local', async () => {
  await using verdict = await startInProcess()
  const [ofStock, ofOrders] = [memoryResource({ pens: 5 }), memoryResource({ count: 0 })]
  await using stock = await startService({
    name: 'stock',
    database: ofStock,
    callers: ['orders'],
    operations: { take: ({ item }: { item: string }, { table }) => table.add(item, -1) },
  })
  await using orders = await startService<{ stock: typeof stock }>({ name: 'orders', database: ofOrders })
  const { value } = await orders.transaction(async (tx) => {
    // @ts-expect-error the operation does not exist
    expectTypeOf(tx.on('stock').give)
    // @ts-expect-error the input has another type
    expectTypeOf(() => tx.on('stock').take({ item: 1 }))
    await tx.on<typeof stock>('stock').take({ item: 'pens' })
    return await tx.on('stock').take({ item: 'pens' })
  })
  expectTypeOf(value).toEqualTypeOf<number>()
  await stock.transaction((tx) => tx.local(stock, ({ table }) => table.add('pens', 10)))
  await verdict.idle()
  expect([value, ofStock.value('pens')]).toEqual([3, 13])
})

test('with an empty list of callers, only the service itself calls its operations', async () => {
  await using _verdict = await startInProcess()
  const operations = { refund: (_input: undefined) => 'refunded' }
  await using payments = await startService({ name: 'payments', database: memoryResource(), callers: [], operations })
  await using newsletter = await startService({ name: 'newsletter' })
  const refundAs = (service: typeof payments | typeof newsletter) =>
    service.transaction((tx) => tx.on<typeof payments>('payments').refund(undefined))
  await expect(refundAs(newsletter)).rejects.toMatchObject({ reason: { code: 'call-not-allowed' } })
  expect((await refundAs(payments)).value).toBe('refunded')
})

test('a service without callers stores no deferred call of another service', async () => {
  await using _verdict = await startInProcess()
  await using _orders = await startService({ name: 'orders', database: memoryResource() })
  await using newsletter = await startService({ name: 'newsletter' })
  const deferring = newsletter.transaction((tx) => tx.after('orders')['refund']?.('anna'))
  await expect(deferring).rejects.toMatchObject({ reason: { code: 'call-not-allowed' } })
})

test('a service with calls and an empty list of callers can make an id at once', async () => {
  await using _verdict = await startInProcess()
  const operations = { confirm() {} }
  await using orders = await startService({
    name: 'orders',
    database: memoryResource(),
    calls: {},
    callers: [],
    operations,
  })
  expect(orders.newId()).toContain('orders')
})

test('a paused service begins its own transactions, and runs their deferred calls only after it resumes', async () => {
  await using verdict = await startInProcess()
  const resource = memoryResource({ own: 0, deferred: 0 })
  await using stock = await startService({
    name: 'stock',
    database: resource,
    paused: true,
    callers: [],
    operations: { count: (_: undefined, { table }) => table.add('deferred', 1) },
  })
  await stock.transaction(async (tx) => {
    await tx.local(stock, ({ table }) => table.add('own', 1))
    tx.after<typeof stock>('stock').count(undefined)
  })
  await verdict.idle()
  expect([resource.value('own'), resource.value('deferred')]).toEqual([1, 0])
  stock.resume()
  await verdict.idle()
  expect(resource.value('deferred')).toBe(1)
})

test('a service runs its schedules', async () => {
  await using verdict = await startInProcess()
  let wallMs = Date.UTC(2026, 0, 1, 2, 59, 59, 950) // the next time is always 50 ms away
  const clock = { ...verdict.world.clock, wallMs: () => wallMs }
  const store = new SimulatedDatabase({ clock, random: verdict.world.random, values: { ticks: 0 } })
  await using _stock = await startService({
    name: 'stock',
    database: simulatedResource(store, { clock, instance: 'stock' }),
    world: { ...verdict.world, clock },
    callers: [],
    operations: { tick: (_: undefined, { table }) => table.add('ticks', 1) },
    schedules: { tick: '* * * * *' },
    onEvent: () => undefined,
  })
  await vi.waitFor(() => {
    wallMs += 60_000
    expect(store.value('ticks')).toBeGreaterThan(0)
  })
})

test('a service without calls refuses a POST that would commit outside the transaction', async () => {
  await using _verdict = await startInProcess()
  await using orders = await startService({ name: 'orders' })
  const sent = orders.transaction(() => fetch('http://127.0.0.1:2/charges', { method: 'POST' }))
  await expect(sent).rejects.toThrow('would commit independently of the transaction')
})

test.for([
  ['http://localhost:8126', ['http://localhost:8126']],
  [' "https://key@logs.example/1, http://apm:8200/ ," ', ['https://logs.example', 'http://apm:8200']],
] as const)('VERDICT_ALLOW=%s allows its origins', async ([value, origins]) => {
  vi.stubEnv('VERDICT_ALLOW', value)
  onTestFinished(() => {
    vi.unstubAllEnvs()
    declarations.allowedByOperator = []
  })
  await using _verdict = await startInProcess()
  await using _orders = await startService({ name: 'orders' })
  expect(declarations.allowedByOperator).toEqual(origins)
})

test.for(['secret.example', 'localhost:8126', 'https://*.example'])('VERDICT_ALLOW=%s is refused', (value) => {
  expect(() => allowedByOperator({ VERDICT_ALLOW: `http://apm,${value}` })).toThrow(/^Entry 2 of VERDICT_ALLOW is not/)
})

test('disposing of a service stops its instance and its client', async () => {
  await using _verdict = await startInProcess()
  const resource = memoryResource()
  const stop = vi.spyOn(resource, 'stop')
  const stock = await startService({ name: 'stock', database: resource })
  await stock[Symbol.asyncDispose]()
  expect(stop).toHaveBeenCalledOnce()
  await expect(stock.transaction(() => 1)).rejects.toMatchObject({ code: 'closed' })
})
