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
  /** Reads into a variable. */
  readonly count?: () => Promise<unknown>
  readonly addSerializably?: (id: number) => Promise<unknown>
}

interface Stock {
  readonly name: string
  readonly operations: Record<
    'has' | 'lock' | 'add' | 'idle' | 'count' | 'wrong' | 'hidden' | 'strict',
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
  await pool.query('create procedure count_items(out n int) select count(*) into n from item')
  const count = () => pool.query('call count_items(@n)').then(() => 'counted')
  return { ...sqlStore(pool, async (text) => (await pool.query(text))[0]), count }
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
    const { database, has, lock, add, addHidden, count = has, addSerializably = add } = await createStore()
    const declared = (run: Store['add']) => ({ input: z.number(), readOnly: true, run })
    const operations = {
      add,
      strict: addSerializably,
      has: declared(has),
      lock: declared(lock),
      idle: declared(async () => 'cached'),
      count: declared(count),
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

  test.for(['read committed', 'serializable'])('a write is refused under an idempotency key: %s', async (level) => {
    const options = () => ({
      idempotencyKey: `key-${lastId}`,
      ...(level === 'serializable' && { isolationLevel: level }),
    })
    for (const calls of [['wrong'], ['has', 'hidden']] as const)
      expect(await outcomeOf(calls, options()), calls.join()).toEqual(refused)
    expect(await outcomeOf(['has', 'lock', 'add', 'has'], options())).toEqual(['committed', true])
  })

  test('a read into a variable is not a write', async () => {
    expect(await outcomeOf(['count', 'has'])).toEqual(['committed', false])
    expect(await outcomeOf(['count', 'hidden'])).toEqual(refused)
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

describe('statements on PostgreSQL', () => {
  interface Reports {
    readonly name: 'reports'
    readonly operations: { readonly read: OperationContract<readonly string[], unknown> }
  }
  let pool: pg.Pool
  let verdict: RunningService

  async function run(texts: readonly string[]): Promise<void> {
    const client = await pool.connect()
    try {
      for (const text of texts) await client.query(text)
    } finally {
      client.release()
    }
  }

  beforeAll(async () => {
    const { url } = running.use(await startPostgres())
    const onConnect = (client: pg.ClientBase): unknown => client.query('create temp table scratch (id int primary key)')
    pool = running.adopt(new pg.Pool({ connectionString: url, onConnect }), (one) => one.end())
    await pool.query('create table item as select 1 as id; create table note (id int); create sequence number')
    const operations = { read: { input: z.array(z.string()), readOnly: true, run } }
    const options = { name: 'reports', database: pool, operations, callers: ['reports'], signals: [] } as ServiceOptions
    verdict = running.use(await startService(options))
  }, 120_000)

  const read = (...texts: readonly string[]): Promise<unknown> =>
    verdict.transaction((tx) => tx.on<Reports>('reports').read(texts), { wait: 'applied' })

  test.for([
    'truncate item',
    'do $$ begin truncate item; exception when no_data_found then null; end $$',
    'create table copy as select 1',
    'alter table item add price int',
    'drop table item',
  ])('a lasting write is refused: %s', async (text) => {
    await expect(read(text)).rejects.toThrow('is declared readOnly, but has changed data')
    expect((await pool.query("select *, to_regclass('copy') as copy from item")).rows).toEqual([{ id: 1, copy: null }])
  })

  test.for([
    ['lock table item', 'select from item'],
    ["select nextval('number')", 'select from item for update', 'table pg_sequences'],
    ['insert into scratch values (1)'],
    ['begin', 'create temp table totals (id int) on commit drop', 'insert into totals values (1)', 'commit'],
    ['begin', 'insert into note values (1)', 'rollback'],
  ])('what changes no lasting table is accepted: %j', async (texts) => {
    await expect(read(...texts)).resolves.toMatchObject({ outcome: 'committed' })
  })

  test('the callback may write under an idempotency key, before, during and after the call', async () => {
    const write = (): Promise<unknown> => pool.query('insert into note values (2)')
    const orders: readonly ((call: () => Promise<unknown>) => Promise<unknown>)[] = [
      (call) => write().then(call),
      (call) => Promise.all([call(), write()]),
      (call) => call().then(write),
    ]
    for (const [n, order] of orders.entries()) {
      const options = { idempotencyKey: `note-${n}`, wait: 'applied' } as const
      await verdict.transaction((tx) => order(() => tx.on<Reports>('reports').read(['select 1', 'select 2'])), options)
    }
    expect((await pool.query('select from note where id = 2')).rowCount).toBe(3)
  })
})
