import { connect, type Snapshot, type Verdict } from '@verdict/client'
import { defineParticipant, operation, type Resource } from '@verdict/participant'
import { type PostgresSession, postgres } from '@verdict/postgres'
import { startInProcess } from '@verdict/testing'
import pg from 'pg'
import { DataSource, EntitySchema } from 'typeorm'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import { z } from 'zod'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { query } from '../../../infra/servers/query.ts'
import { until } from '../../../infra/servers/until.ts'

// Snapshots of two PostgreSQL databases. `north` joins through TypeORM. `south` has a connection string, and shares its
// database with `ledger`, which cannot prepare transactions.

const Account = new EntitySchema<{ id: number; cents: number }>({
  name: 'account',
  columns: { id: { type: Number, primary: true }, cents: { type: Number } },
})

/** Runs around the pin of a participant, by its name. */
const aroundPin = new Map<string, (pin: () => Promise<void>) => Promise<void>>()

function bank(name: string, resource: Resource<PostgresSession>, table = 'account') {
  const open = resource.open.bind(resource)
  resource.open = async (options) => {
    const branch = await open(options)
    const snapshot = branch.snapshot?.bind(branch)
    if (snapshot === undefined) return branch
    branch.snapshot = () => {
      const steps = snapshot()
      const pin = steps.pin.bind(steps)
      steps.pin = () => aroundPin.get(name)?.(pin) ?? pin()
      return steps
    }
    return branch
  }
  return defineParticipant({
    name,
    resource,
    operations: {
      add: operation({
        input: z.object({ id: z.number(), cents: z.number() }),
        async run({ id, cents }, { sql }: PostgresSession) {
          await sql.query(`update ${table} set cents = cents + $2 where id = $1`, [id, cents])
        },
      }),
      total: operation({
        input: z.object({}),
        async run(_, { sql }: PostgresSession) {
          return Number((await sql.query(`select sum(cents) from ${table}`)).rows[0]?.['sum'])
        },
      }),
    },
  })
}

type Bank = ReturnType<typeof bank>

const stack = new AsyncDisposableStack()
const banks = ['north', 'south']
/** On a busy machine many attempts exceed the barrier's time limit. */
const options = { budgetMs: 40_000 }
let verdict: Verdict
let source: DataSource
let north: Bank
/** Connections outside Verdict. */
let admins: Readonly<Record<'north' | 'south', pg.Client>>

beforeAll(async () => {
  const server = await startPostgres()
  stack.defer(() => server.stop())
  const urlOf = (database: string): string => server.url.replace(/postgres$/, database)
  await query(server, 'create database south')
  admins = { north: new pg.Client(server.url), south: new pg.Client(urlOf('south')) }
  for (const admin of Object.values(admins)) {
    await admin.connect()
    stack.defer(() => admin.end())
    await admin.query('create table account as select id, 0 as cents from generate_series(0, 2) as id')
  }
  await admins.south.query('create table entry as table account')
  source = new DataSource({ type: 'postgres', url: server.url, entities: [Account] })
  north = bank('north', postgres(source))
  await source.initialize()
  stack.defer(() => source.destroy())
  const { world } = stack.use(await startInProcess())
  const connectionString = urlOf('south')
  const south = bank('south', postgres({ connectionString }))
  const ledger = bank('ledger', postgres({ connectionString, preparedTransactions: false }), 'entry')
  for (const participant of [north, south, ledger]) stack.use(await participant.serve({ world }))
  verdict = stack.use(await connect({ world, owner: 'reports' }))
})
afterAll(() => stack.disposeAsync())
beforeEach(async () => {
  aroundPin.clear()
  await admins.north.query('update account set cents = 0')
  await admins.south.query('update account set cents = 0; update entry set cents = 0')
})

const totalOf = (s: Pick<Snapshot, 'on'>, name: string): Promise<number> => s.on<Bank>(name).total({})

const move = (id: number) => [
  verdict.call<Bank>('north').add({ id, cents: -1 }),
  verdict.call<Bank>('south').add({ id, cents: 1 }),
]

const transfers = [
  () =>
    verdict.transaction(async (tx) => {
      await tx.on<Bank>('north').add({ id: 0, cents: -1 })
      await tx.on<Bank>('south').add({ id: 0, cents: 1 })
    }, options),
  () => verdict.submit(move(1), options),
  () => verdict.submit(move(2), { ...options, wait: 'decided' }),
]

test('sums are right during transfers of every kind, and include each transfer that was acknowledged', async () => {
  let [acknowledged, isRunning] = [0, true]
  const load = transfers.map(async (transfer) => {
    for (let isFirst = true; isFirst || isRunning; isFirst = false) {
      await transfer()
      acknowledged += 1
    }
  })
  const read = async (): Promise<void> => {
    for (let round = 0; round < 6; round++) {
      const before = acknowledged
      const { value } = await verdict.snapshot(
        banks,
        async (s) => {
          const [first, seen] = [await totalOf(s, 'north'), acknowledged]
          await until(async () => acknowledged > seen) // a transfer commits between the two reads
          return { first, second: await totalOf(s, 'south') }
        },
        options,
      )
      expect(value.first + value.second).toBe(0)
      expect(value.second).toBeGreaterThanOrEqual(before)
    }
  }
  await Promise.all([read().finally(() => (isRunning = false)), ...load])
})

test.each(['south', 'ledger'])(
  'a one-phase commit at %s between two pins is not seen without its cause',
  async (name) => {
    const [northPinned, mayPin] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    aroundPin.set('north', (pin) => pin().finally(northPinned.resolve))
    aroundPin.set(name, (pin) => mayPin.promise.then(pin))
    const reading = verdict.snapshot(
      ['north', 'south', 'ledger'],
      async (s) => ({ cause: await totalOf(s, 'north'), effect: await totalOf(s, name) }),
      options,
    )
    await Promise.race([northPinned.promise, reading])
    await admins.north.query('update account set cents = 5 where id = 0')
    let isDone = false
    const copying = verdict
      .transaction(async (tx) => tx.on<Bank>(name).add({ id: 0, cents: await totalOf(tx, 'north') }), options)
      .finally(() => (isDone = true))
    const waiting = `select from pg_locks where locktype = 'advisory' and not granted`
    await until(async () => isDone || (await admins.south.query(waiting)).rowCount !== 0) // the copy is done or waits
    mayPin.resolve()
    const [{ value }] = await Promise.all([reading, copying])
    expect(value.effect).toBeLessThanOrEqual(value.cause)
  },
)

test("the caller's repositories read the snapshot, also in `local` and in a transaction of their library", async () => {
  const accounts = source.getRepository(Account)
  const [opened, written] = [Promise.withResolvers<void>(), Promise.withResolvers<unknown>()]
  const reading = verdict.snapshot(
    banks,
    async (s) => {
      opened.resolve()
      await written.promise
      return [
        await totalOf(s, 'north'),
        await accounts.sum('cents'),
        await s.local(north, () => accounts.sum('cents')),
        await source.transaction('READ COMMITTED', (manager) => manager.sum(Account, 'cents')),
        await source.transaction('SERIALIZABLE', (outer) => outer.transaction((inner) => inner.sum(Account, 'cents'))),
      ]
    },
    options,
  )
  await Promise.race([opened.promise, reading])
  written.resolve(verdict.submit(move(0)))
  expect((await reading).value).toEqual([0, 0, 0, 0, 0])
})

const locked = { where: { id: 0 }, lock: { mode: 'pessimistic_write' } } as const

test.each<[string, (s: Snapshot) => Promise<unknown>]>([
  ['an operation that writes', (s) => s.on<Bank>('south').add({ id: 0, cents: 1 })],
  ['a write by a repository', () => source.getRepository(Account).save({ id: 0, cents: 1 })],
  ['a write in `local`', (s) => s.local(north, ({ sql }) => sql.query('update account set cents = 1'))],
  ['a row lock of a library', () => source.transaction((manager) => manager.findOne(Account, locked))],
])('%s is refused with advice', async (_, work) => {
  await expect(verdict.snapshot(banks, work, options)).rejects.toThrow('A snapshot is read-only')
})

test('a repository of a participant that the snapshot does not name is refused', async () => {
  const reading = verdict.snapshot(['south'], () => source.getRepository(Account).sum('cents'), options)
  await expect(reading).rejects.toThrow('north')
})

test('a database without the gate refuses the snapshot at once', async () => {
  await admins.south.query('alter table verdict.branch disable trigger check_floor')
  await expect(verdict.snapshot(banks, () => 0, options)).rejects.toMatchObject({
    code: 'snapshot-refused',
    message: expect.stringContaining('verdict postgres schema --from 3'),
  })
  await admins.south.query('alter table verdict.branch enable always trigger check_floor')
})
