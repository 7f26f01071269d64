import { connect, type Verdict } from '@verdict/client'
import {
  LmdbBrokenError,
  type LmdbEntry,
  LmdbLimitError,
  type LmdbOptions,
  LmdbReadOnlyError,
  type LmdbResource,
  type LmdbSession,
  LockDeadlockError,
  LockTimeoutError,
  lmdb,
} from '@verdict/lmdb'
import { defineParticipant, operation, refuse } from '@verdict/participant'
import { BranchMisuseError, type PostgresOptions, type PostgresSession, postgres } from '@verdict/postgres'
import { type InProcess, startInProcess } from '@verdict/testing'
import pg from 'pg'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { z } from 'zod'
import { startPostgres, temporaryFolder } from './surroundings.ts'

const account = z.object({ id: z.string(), cents: z.number().int() })

const charge = operation({
  input: account,
  async run({ id, cents }, { sql }: PostgresSession) {
    const paid = await sql.query<{ cents: number }>(
      'update account set cents = cents - $2 where id = $1 and cents >= $2 returning cents',
      [id, cents],
    )
    if (paid.rowCount === 0) throw refuse('insufficient-funds', `Account ${id} cannot pay ${cents} cents.`)
    const named = { name: 'read-account', text: 'select cents from account where id = $1', values: [id] }
    return (await sql.query<{ cents: number }>(named)).rows[0]?.cents
  },
})
/** Uses a savepoint, as is allowed, or ends the transaction, which is not. */
const experiment = operation({
  input: z.string(),
  async run(statement, { sql }: PostgresSession) {
    await sql.query('savepoint before')
    await sql.query("insert into account values ('draft', 1)")
    await sql.query('rollback to savepoint before')
    return await sql.query(statement).then(
      ({ rows }) => rows.length,
      (error: unknown) => (error instanceof BranchMisuseError ? error.code : 'another error'),
    )
  },
})

const reserve = operation({
  input: z.object({ sku: z.string(), count: z.number().int() }),
  async run({ sku, count }, { store }: LmdbSession) {
    const left = Number((await store.getForUpdate(sku)) ?? 0) - count
    if (left < 0) throw refuse('sold-out', { sku })
    if (left === 0) await store.delete(sku)
    else await store.put(sku, left)
    return left
  },
})
const stock = operation({
  input: z.string(),
  readOnly: true,
  async run(prefix, { store }: LmdbSession) {
    const entries: readonly LmdbEntry[] = await store.list({ prefix, after: '', limit: 10 })
    const [first] = entries
    return [entries.length, first === undefined ? null : await store.get(first.key)] as const
  },
})

const folder = temporaryFolder()
const definePayments = (options: PostgresOptions) =>
  defineParticipant({ name: 'payments', resource: postgres(options), operations: { charge, experiment } })
const defineInventory = (resource: LmdbResource) =>
  defineParticipant({ name: 'inventory', resource, operations: { reserve, stock } })
type Payments = ReturnType<typeof definePayments>
type Inventory = ReturnType<typeof defineInventory>

let verdict: InProcess
let client: Verdict
let connectionString: string
const shelf: LmdbOptions = { path: `${folder.path}/stock`, durability: 'weak', capacity: 16 }
const resource = lmdb(shelf)
const closing: AsyncDisposable[] = []

async function query(text: string): Promise<readonly Record<string, unknown>[]> {
  const session = new pg.Client({ connectionString })
  await session.connect()
  try {
    return (await session.query<Record<string, unknown>>(text)).rows
  } finally {
    await session.end()
  }
}

beforeAll(async () => {
  const server = await startPostgres()
  closing.push(server)
  connectionString = server.url
  await query('create table account (id text primary key, cents integer not null)')
  await query("insert into account values ('anna', 100)")
  verdict = await startInProcess()
  closing.push(verdict)
  const { world } = verdict
  closing.push(await definePayments({ connectionString, capacity: 8, durability: 'full' }).serve({ world }))
  closing.push(await defineInventory(resource).serve({ world }))
  client = await connect({ world, owner: 'checkout' })
  closing.push(client)
  await client.transaction((tx) => tx.on<Inventory>('inventory').reserve({ sku: 'tea', count: -3 }))
}, 60_000)
afterAll(async () => {
  for (const each of closing.toReversed()) await each[Symbol.asyncDispose]()
  folder[Symbol.dispose]()
})

test('an order takes from the stock in LMDB and from the account in PostgreSQL, or from neither', async () => {
  const order = (count: number, cents: number) =>
    client.transaction(
      async (tx) => [
        await tx.on<Inventory>('inventory').reserve({ sku: 'tea', count }),
        await tx.on<Payments>('payments').charge({ id: 'anna', cents }),
      ],
      { wait: 'applied' },
    )
  expect((await order(1, 40)).value).toEqual([2, 60])
  await expect(order(1, 400)).rejects.toMatchObject({ reason: { code: 'insufficient-funds' } })
  await expect(order(9, 1)).rejects.toMatchObject({ reason: { code: 'sold-out' } })
  expect(await query('select cents from account')).toEqual([{ cents: 60 }])
  expect([resource.read('tea'), resource.list({ prefix: 't' })]).toEqual([2, [{ key: 'tea', value: 2 }]])
  expect((await client.submit([client.call<Inventory>('inventory').stock('te')])).values).toEqual([[1, 2]])
})

test('an operation may use savepoints, and may not end the transaction of its branch', async () => {
  const run = (statement: string) => client.submit([client.call<Payments>('payments').experiment(statement)])
  expect((await run('select id from account')).values).toEqual([1])
  expect((await run('commit')).values).toEqual(['branch-misused'])
})

test('what an LMDB store cannot do is told by errors of its own', async () => {
  const first = await resource.open({ lockTimeoutMs: 20 })
  const second = await resource.open({ lockTimeoutMs: 20 })
  await first.session.store.put('tea', 1)
  const late = await second.session.store.get('tea').catch((error: unknown) => error)
  expect(late).toBeInstanceOf(LockTimeoutError)
  expect(resource.explain(late)).toMatchObject({ code: 'lock-timeout', retryable: true })
  const large = await first.session.store.put('x'.repeat(5_000), 1).catch((error: unknown) => error)
  expect(large).toBeInstanceOf(LmdbLimitError)
  const reader = await resource.open({ lockTimeoutMs: 20, readOnly: true })
  await expect(reader.session.store.put('new', 1)).rejects.toBeInstanceOf(LmdbReadOnlyError)
  for (const branch of [first, second, reader]) await branch.rollback()
  expect(resource.explain(new LmdbBrokenError('full'))).toMatchObject({ code: 'resource-refused', retryable: true })
  expect(LockDeadlockError.prototype).toBeInstanceOf(Error)
})
