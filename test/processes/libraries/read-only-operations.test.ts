/** An operation that is declared `readOnly`, in a transaction that may still call others. */
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type LmdbSession, lmdb } from '@verdict/lmdb'
import type { OperationContract } from '@verdict/protocol'
import { startInProcess } from '@verdict/testing'
import { createPool } from 'mysql2/promise'
import pg from 'pg'
import { type RunningService, type ServiceOptions, startService } from 'verdict'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { z } from 'zod'
import { mariaDbPrograms, mysqlPrograms } from '../../../infra/servers/mysql.ts'
import { startMysqlDatabase } from '../../../infra/servers/mysql-database.ts'
import { startPostgres } from '../../../infra/servers/postgres.ts'

interface Store {
  readonly database: object
  readonly has: (id: number, session: LmdbSession) => Promise<boolean>
  readonly lock: (id: number, session: LmdbSession) => Promise<unknown>
  readonly add: (id: number, session: LmdbSession) => Promise<unknown>
  /** In a SQL database it writes through a function, so the statement looks like a read. */
  readonly addHidden: (id: number, session: LmdbSession) => Promise<unknown>
  readonly addSerializably?: (id: number) => Promise<unknown>
}

interface Stock {
  readonly name: string
  readonly operations: Record<
    'has' | 'lock' | 'add' | 'idle' | 'wrong' | 'hidden' | 'strict',
    OperationContract<number, unknown>
  >
}

const running = new AsyncDisposableStack()
afterAll(() => running.disposeAsync())
running.use(await startInProcess())

function sqlStore(database: object, rows: (text: string) => Promise<unknown>): Store {
  return {
    database,
    has: async (id) => Object(await rows(`select id from item where id = ${id}`)).length > 0,
    lock: () => rows('select id from item where id = 0 for update'),
    add: (id) => rows(`insert into item values (${id})`),
    addHidden: (id) => rows(`select add_item(${id})`),
  }
}

async function postgresStore(): Promise<Store> {
  const { url } = running.use(await startPostgres())
  const pool = running.adopt(new pg.Pool({ connectionString: url }), (one) => one.end())
  await pool.query(`create table item (id int primary key); insert into item values (0);
    create function add_item(id int) returns void language sql as $$ insert into item values (id) $$`)
  async function addSerializably(id: number): Promise<void> {
    const client = await pool.connect()
    for (const text of ['begin isolation level serializable', `insert into item values (${id})`, 'commit'])
      await client.query(text)
    client.release()
  }
  return { ...sqlStore(pool, async (text) => (await pool.query(text)).rows), addSerializably }
}

async function mysqlStore(programs: Parameters<typeof startMysqlDatabase>[0]): Promise<Store> {
  const { url } = running.adopt(await startMysqlDatabase(programs, 'stock'), (server) => server.stop())
  const pool = running.adopt(createPool(url), (one) => one.end())
  pool.on('connection', (one) => one.query('set session transaction isolation level read committed'))
  await pool.query('create table item (id int primary key)')
  await pool.query('insert into item values (0)')
  await pool.query(
    'create function add_item(id int) returns int deterministic begin insert into item values (id); return 1; end',
  )
  return sqlStore(pool, async (text) => (await pool.query(text))[0])
}

async function lmdbStore(): Promise<Store> {
  const { path } = running.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-read-only-')))
  const add: Store['add'] = (id, { store }) => store.put(`${id}`, 1)
  return {
    database: lmdb({ path, durability: 'weak' }),
    has: async (id, { store }) => (await store.get(`${id}`)) !== undefined,
    lock: (id, { store }) => store.getForUpdate(`${id}`),
    add,
    addHidden: add,
  }
}

const [mariaDb, mysql] = [mariaDbPrograms(), mysqlPrograms()]
const stores = {
  PostgreSQL: postgresStore,
  LMDB: lmdbStore,
  ...(mariaDb && { MariaDB: () => mysqlStore(mariaDb) }),
  ...(mysql && { MySQL: () => mysqlStore(mysql) }),
}

describe.each(Object.entries(stores))('on %s', (kind, createStore) => {
  const name = kind.toLowerCase()
  let verdict: RunningService
  let lastId = 0

  beforeAll(async () => {
    const { database, has, lock, add, addHidden, addSerializably = add } = await createStore()
    const declared = (run: Store['add']) => ({ input: z.number(), readOnly: true, run })
    const operations = {
      add,
      strict: addSerializably,
      has: declared(has),
      lock: declared(lock),
      idle: declared(async () => 'cached'),
      wrong: declared(add),
      hidden: declared(addHidden),
    }
    const options = { name, database, operations, callers: [name], signals: [] } as ServiceOptions
    verdict = running.use(await startService(options))
  }, 120_000)

  /** Calls the operations for a new item. Returns the reason of an abort, and whether the item exists. */
  async function outcomeOf(calls: readonly (keyof Stock['operations'])[], options = {}): Promise<unknown[]> {
    const id = ++lastId
    const outcome = await verdict
      .transaction(
        async (tx) => {
          for (const call of calls) await tx.on<Stock>(name)[call](id)
        },
        { ...options, wait: 'applied' },
      )
      .then(
        () => 'committed',
        (error) => error.reason.message,
      )
    return [outcome, (await verdict.transaction((tx) => tx.on<Stock>(name).has(id))).value]
  }

  const refused = [expect.stringContaining('is declared readOnly, but has changed data'), false]

  test.for([{}, { isolationLevel: 'serializable' }])('a write is refused, and a read is not: %j', async (options) => {
    for (const calls of [['wrong'], ['hidden'], ['has', 'wrong'], ['wrong', 'add']] as const)
      expect(await outcomeOf(calls, options), calls.join()).toEqual(refused)
    expect(await outcomeOf(['has', 'lock', 'has'], options)).toEqual(['committed', false])
  })

  test('other operations of the branch may write, before and afterwards', async () => {
    for (const calls of [
      ['has', 'add'],
      ['add', 'has'],
      ['lock', 'add', 'has'],
    ] as const)
      expect(await outcomeOf(calls), calls.join()).toEqual(['committed', true])
  })

  test('a read-only operation without a query keeps the read view open', async () => {
    expect(await outcomeOf(['idle', 'strict'])).toEqual(['committed', true])
  })

  test("the key and the deferred calls that Verdict stores are not the operation's writes", async () => {
    const id = ++lastId
    await verdict.transaction(
      async (tx) => {
        await tx.on<Stock>(name).has(id)
        tx.after<Stock>(name).add(id)
        await tx.on<Stock>(name).has(id)
      },
      { idempotencyKey: 'order-1' },
    )
    await expect.poll(async () => (await verdict.transaction((tx) => tx.on<Stock>(name).has(id))).value).toBe(true)
  })
})
