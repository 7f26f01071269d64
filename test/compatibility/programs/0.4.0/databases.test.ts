// Services that pass their own pools with `strict`. `checking` and `savings` each have a database.

import { createPool } from 'mysql2/promise'
import pg from 'pg'
import { connect, defineParticipant, outside, type Resource, type Verdict } from 'verdict'
import { mysql } from 'verdict/mysql'
import { postgres } from 'verdict/postgres'
import { type InProcess, startInProcess } from 'verdict/testing'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { type Database, type Dialect, dialects, type Rows, type Server, startServer } from '../0.3.0/servers.ts'

interface Client {
  query(text: string): Promise<unknown>
  release(): void
}

interface Pool extends AsyncDisposable {
  readonly resource: Resource<object>
  query(text: string): Promise<Rows>
  checkOut(): Promise<Client>
}

function openPool(dialect: Dialect, url: string): Pool {
  if (dialect === 'MariaDB') {
    const pool = createPool(url)
    return {
      resource: mysql(pool, { strict: true }),
      query: async (text) => (await pool.query(text))[0] as Rows,
      checkOut: () => pool.getConnection(),
      [Symbol.asyncDispose]: () => pool.end(),
    }
  }
  const pool = new pg.Pool({ connectionString: url })
  return {
    resource: postgres(pool, { strict: true }),
    query: async (text) => (await pool.query<Rows[number]>(text)).rows,
    checkOut: () => pool.connect(),
    [Symbol.asyncDispose]: () => pool.end(),
  }
}

const table = 'create table account (id integer primary key, cents integer)'
const accounts = 'insert into account values (1, 100), (2, 100), (3, 100), (4, 100), (5, 100), (6, 100)'
const adding = (id: number, cents: number): string => `update account set cents = cents + ${cents} where id = ${id}`
const centsIn = async (source: Pick<Database, 'query'>, id: number): Promise<unknown> =>
  (await source.query(`select cents from account where id = ${id}`))[0]?.['cents']

function defineBank(name: string, pool: Pick<Pool, 'resource' | 'query'>) {
  return defineParticipant({
    name,
    resource: pool.resource,
    operations: {
      add: async ({ id, cents }: { id: number; cents: number }) => void (await pool.query(adding(id, cents))),
      balance: (id: number) => centsIn(pool, id),
    },
  })
}
type Bank = ReturnType<typeof defineBank>

describe.each(dialects)('on %s', (dialect) => {
  const running = new AsyncDisposableStack()
  const databases: Database[] = []
  let server: Server
  let pool: Pool
  let inProcess: InProcess
  let verdict: Verdict<{ checking: Bank; savings: Bank; loans: Bank }>

  beforeAll(async () => {
    server = running.use(await startServer(dialect))
    const [own, other] = [
      await server.create('checking', table, accounts),
      await server.create('savings', table, accounts),
    ]
    databases.push(own, other)
    pool = running.use(openPool(dialect, own.url))
    const savings = defineBank('savings', running.use(openPool(dialect, other.url)))
    inProcess = running.use(await startInProcess({ participants: { checking: defineBank('checking', pool), savings } }))
    verdict = running.use(await connect<{ checking: Bank; savings: Bank; loans: Bank }>({ owner: 'checking' }))
  })
  afterAll(() => running.disposeAsync())

  async function balances(id: number): Promise<unknown[]> {
    await inProcess.idle()
    return await Promise.all(databases.map((database) => centsIn(database, id)))
  }

  /** Moves 10 cents to `savings` inside a transaction of the pool, and ends that transaction with this statement. */
  function save(id: number, end: 'commit' | 'rollback'): Promise<unknown> {
    return verdict.transaction(async (tx) => {
      const client = await pool.checkOut()
      try {
        await client.query('begin')
        await client.query(adding(id, -10))
        await tx.on('savings').add({ id, cents: 10 })
        await client.query(end)
      } finally {
        client.release()
      }
    })
  }

  test('strict commits a transaction of the pool together with a call', async () => {
    await save(1, 'commit')
    expect(await balances(1)).toEqual([90, 110])
  })

  test('strict aborts if a rollback of the pool cannot undo a call', async () => {
    await expect(save(2, 'rollback')).rejects.toMatchObject({ name: 'TransactionAborted' })
    expect(await balances(2)).toEqual([100, 100])
  })

  test('a snapshot reads the own pool and another service at one moment', async () => {
    await save(3, 'commit')
    const { value } = await verdict.snapshot(
      ['checking', 'savings'],
      async (s) => {
        const own = await centsIn(pool, 3)
        await outside(() => save(3, 'commit'))
        return [own, await s.on('savings').balance(3), await centsIn(pool, 3)]
      },
      { budgetMs: 60_000 },
    )
    expect(value).toEqual([90, 110, 90])
    expect(await balances(3)).toEqual([80, 120])
  })

  test('a snapshot refuses a write', async () => {
    const writing = verdict.snapshot(['savings'], (s) => s.on('savings').add({ id: 4, cents: 1 }), { budgetMs: 60_000 })
    await expect(writing).rejects.toMatchObject({ name: 'TransactionAborted' })
    expect(await balances(4)).toEqual([100, 100])
  })

  test('look finds a one-phase commit', async () => {
    const { receipt } = await verdict.transaction((tx) => tx.on('savings').add({ id: 5, cents: 1 }))
    expect(receipt.path).toBe('lone')
    await expect.poll(() => verdict.look(receipt.id)).toMatchObject({ outcome: 'committed', onePhase: true })
  })

  if (dialect !== 'PostgreSQL') return

  test('a snapshot has the marks that external tools need', async () => {
    const { value } = await verdict.snapshot(['savings'], ({ marks }) => marks['savings'], { budgetMs: 60_000 })
    expect(Object.keys(value ?? {})).toEqual(expect.arrayContaining(['snapshot', 'server', 'lsn']))
  })

  test('a service without prepared transactions writes only if no other service does', async () => {
    const database = await server.create('loans', table, accounts)
    await using opened = new AsyncDisposableStack()
    const own = opened.adopt(new pg.Pool({ connectionString: database.url }), (each) => each.end())
    const resource = postgres(own, { strict: true, preparedTransactions: false, proxy: 'session', capacity: 8 })
    const query = async (text: string): Promise<Rows> => (await own.query<Rows[number]>(text)).rows
    opened.use(await defineBank('loans', { resource, query }).serve())

    await verdict.transaction(async (tx) => {
      await tx.on('savings').balance(6)
      await tx.on('loans').add({ id: 6, cents: 1 })
    })
    const both = verdict.transaction(async (tx) => {
      await tx.on('savings').add({ id: 6, cents: 1 })
      await tx.on('loans').add({ id: 6, cents: 1 })
    })
    await expect(both).rejects.toMatchObject({ reason: { code: 'resource-refused', retryable: false } })
    expect([await centsIn(database, 6), ...(await balances(6))]).toEqual([101, 100, 100])
  })
})
