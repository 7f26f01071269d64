import { AsyncLocalStorage } from 'node:async_hooks'
import { Socket } from 'node:net'
import type { Resource } from '@verdict/participant'
import { decodePayload, encodePayload, groupOf } from '@verdict/protocol'
import { callKey } from '@verdict/protocol/internal'
import pg from 'pg'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { internalTypes } from '../src/connection/type-parsers.ts'
import { type PostgresSession, postgres } from '../src/resource.ts'
import { copyOf } from './copies.ts'
import { debit, makeNote, payments, TestDatabase } from './test-database.ts'

// Sessions of branches are created and prepared as the service's pool does it for its own connections, in each branch.

let testDb: TestDatabase
/** The address of a new database for each test. */
let url: string
let count = 0
const closing: (() => Promise<unknown>)[] = []
beforeAll(async () => {
  testDb = await TestDatabase.make()
  await testDb.sql('create role clerk login')
})
afterAll(() => testDb[Symbol.asyncDispose]())
beforeEach(async () => {
  count += 1
  await testDb.sql(`create database shop_${count} template template0`)
  url = testDb.server.url.replace(/postgres$/, `shop_${count}`)
  await sql('create schema verdict authorization clerk; create table account as select $$a1$$ as id, 100 as cents')
})
afterEach(async () => {
  for (const close of closing.splice(0).reverse()) await close()
})

const sql = (text: string): Promise<object[]> => testDb.sql(text, url)

type Session = PostgresSession & { readonly db: pg.Pool }

function poolOf(options: pg.PoolConfig = {}, copy = pg): pg.Pool {
  const pool = new copy.Pool({ connectionString: url, ...options })
  closing.push(() => pool.end())
  return pool
}

async function started(pool: pg.Pool, capacity = 1): Promise<Resource<Session>> {
  const resource = postgres({ pool, capacity, db: (own) => own })
  closing.push(() => resource.stop())
  await resource.start({ participant: payments })
  return resource
}

async function inBranch<T>(resource: Resource<Session>, work: (session: Session) => Promise<T>): Promise<T> {
  const branch = await resource.open({ lockTimeoutMs: 300 })
  try {
    const value = await work(branch.session)
    const result = await branch.commit({ ...makeNote(), rowAlways: false })
    if (result.kind === 'refused') throw new Error(result.reason.message)
    return value
  } finally {
    await branch.rollback()
  }
}

/** Connects there, whatever host and port the pool names, like the connectors of cloud providers. */
function tunnelTo(port: number): () => Socket {
  class Tunnel extends Socket {
    override connect(): this {
      return super.connect(port, '127.0.0.1')
    }
  }
  return () => new Tunnel()
}

const state = `
  select current_setting('search_path') as path, current_setting('app.service') as service, current_setting('timezone') as zone,
    current_setting('application_name') as name, current_user as login_role, to_regclass('pg_temp.basket') is not null as basket,
    (select count(*)::int from pg_listening_channels()) as channels, 5::bigint as n`

const spoiling = [
  'set search_path = nowhere',
  "set app.service = 'spoilt'",
  "set time zone 'UTC'",
  "set application_name = 'spoilt'",
  'drop table if exists pg_temp.basket',
]

type Listener = (client: pg.PoolClient) => unknown

const listeners: Readonly<Record<string, Listener>> = {
  'a listener that awaits each statement': async (client) => {
    await client.query("select set_config('app.service', $1, false)", ['orders'])
    await new Promise((resolve) => setTimeout(resolve, 5)) // like a secret from another service
    await client.query("set time zone 'Asia/Tokyo'; create temp table basket (what text)")
    await client.query('set search_path = shop, public')
    await client.query('listen news')
  },
  'a listener that awaits nothing': (client) => {
    void client.query("select set_config('app.service', $1, false)", ['orders'])
    void client.query("set time zone 'Asia/Tokyo'; create temp table basket (what text)")
    void client.query('set search_path = shop, public')
    void client.query({ text: 'listen news' })
  },
  'a listener that goes on in a callback': (client) => {
    client.query("set app.service = 'orders'", () =>
      client.query("set time zone 'Asia/Tokyo'; create temp table basket (what text)", () =>
        client.query('set search_path = shop, public', () => client.query('listen news', () => undefined)),
      ),
    )
  },
}

describe.each(['pg', 'pg-8-11', 'pg-8-20'] as const)(
  'a session is what a connection of the pool is, with %s:',
  (version) => {
    test.each(Object.entries(listeners))('%s', async (_, listener) => {
      const copy = copyOf(version)
      const types: pg.CustomTypesConfig = {
        getTypeParser: (type, format) => (type === 20 ? Number : copy.types.getTypeParser(type, format)),
      }
      await sql('create schema shop authorization clerk')
      const address = { connectionString: undefined, host: 'nowhere.invalid', user: 'clerk', database: `shop_${count}` }
      const pool = poolOf(
        { ...address, stream: tunnelTo(testDb.server.port), types, application_name: 'orders', max: 1 },
        copy,
      )
      pool.on('connect', listener)
      await pool.query('select 1') // what a listener has not awaited is done by the next query
      await expect.poll(async () => (await pool.query(state)).rows[0]?.channels).toBe(1)
      const { rows: expected } = await pool.query(state)
      expect(expected).toMatchObject([{ path: 'shop, public', service: 'orders', name: 'orders', n: 5, basket: true }])
      const resource = await started(pool)
      for (const _ of ['first', 'second', 'third']) {
        await inBranch(resource, async ({ sql, db }) => {
          expect((await sql.query(state)).rows).toEqual(expected)
          expect((await db.query(state)).rows).toEqual(expected)
          for (const statement of spoiling) await sql.query(statement)
        })
      }
    })
  },
)

test('an address replaces only that of the pool', async () => {
  const pool = new pg.Pool({
    host: 'nowhere.invalid',
    ssl: true,
    stream: tunnelTo(1),
    application_name: 'orders',
  })
  pool.on('connect', (client) => void client.query("set app.service = 'orders'"))
  const warn = collectWarnings()
  await testDb.start({ pool })
  expect(warn.mock.calls.map(([warning]) => String(warning)).join()).toContain('add sslmode=disable')
  warn.mockRestore()
  const resource = await testDb.start({ pool, ssl: false })
  const branch = await resource.open({ lockTimeoutMs: 300 })
  const name = "select current_setting('application_name') as name, current_setting('app.service') as service"
  expect((await branch.session.sql.query(name)).rows).toEqual([{ name: 'orders', service: 'orders' }])
  await branch.rollback()
})

test.each<[string, (url: string) => pg.PoolConfig]>([
  ['the options', () => ({ query_timeout: 50 })],
  ['the address', (given) => ({ connectionString: `${given}?query_timeout=50` })],
])('a query_timeout of %s does not abandon a statement', async (_, optionsFor) => {
  const resource = await started(poolOf(optionsFor(url)))
  expect(await inBranch(resource, ({ sql }) => sql.query('select pg_sleep(0.1)'))).toMatchObject({ rowCount: 1 })
})

test('what a pool does once for a connection is not repeated for each branch', async () => {
  await sql('create table login (at timestamptz default now())')
  const events: string[] = []
  const pool = poolOf({ onConnect: (client) => void client.query('prepare known as select 1') })
  const listener: Listener = async (client) => {
    events.push('connect')
    await client.query('insert into login default values')
    await client.query('set shop.unknown.name = 1').catch(() => undefined) // a listener may do without
  }
  pool.on('connect', listener)
  pool.on('remove', () => events.push('remove'))
  const resource = await started(pool)
  const pids = new Set<unknown>()
  for (const _ of ['first', 'second', 'third']) {
    await inBranch(resource, async ({ sql }) => {
      pids.add((await sql.query('select pg_backend_pid() as pid')).rows[0]?.['pid'])
      expect((await sql.query('execute known')).rowCount).toBe(1)
    })
  }
  expect(pids.size).toBe(1)
  const connected = events.filter((event) => event === 'connect').length
  expect(await sql('select count(*)::int as n from login')).toEqual([{ n: connected }])
  await resource.stop()
  await expect.poll(() => events.filter((event) => event === 'remove').length).toBe(connected)
})

test.each<[string, (client: pg.PoolClient) => unknown]>([
  ['unseen', (client) => void client.query('set search_path = shop; select 1/0')],
  ['by itself', () => Promise.reject(new Error('division by zero'))],
])('a session whose listener has failed, %s, is not used for a branch', async (_, fail) => {
  const pool = poolOf()
  const resource = await started(pool)
  pool.on('connect', fail)
  await expect(resource.open({ lockTimeoutMs: 300 })).rejects.toMatchObject({
    reason: {
      message: expect.stringMatching(/connect hook of the service's pool failed.*division by zero/),
    },
  })
  pool.removeAllListeners('connect')
  expect(await inBranch(resource, ({ db }) => db.query('select 1').then(({ rowCount }) => rowCount))).toBe(1)
})

test('a listener that never resolves blocks a branch no longer than a connection attempt may take', async () => {
  const pool = poolOf()
  const resource = await started(pool)
  const waiting: Listener = () => new Promise(() => undefined)
  pool.on('connect', waiting)
  await expect(resource.open({ lockTimeoutMs: 300 })).rejects.toThrow(/did not answer within/)
})

describe('two tenants at once, each restricted to its own rows,', () => {
  const tenants = new AsyncLocalStorage<string>()
  const rows = `
    create table note (tenant text not null default current_setting('app.tenant'), text text not null);
    alter table note enable row level security;
    create policy own on note using (tenant = current_setting('app.tenant')) with check (tenant = current_setting('app.tenant'));
    grant all on note to clerk`
  const add = 'insert into note (text) values ($1)'
  const see = 'select distinct tenant from note'

  /** Runs work in a transaction of a library. */
  async function inside(
    db: pg.Pool,
    ...statements: readonly [text: string, values: readonly string[]][]
  ): Promise<void> {
    const client = await db.connect()
    await client.query('begin')
    for (const [text, values] of statements) await client.query(text, [...values])
    await client.query('commit')
    client.release()
  }

  /** Each tenant works in several branches, in turns with the other one, on two sessions. */
  async function work(pool: pg.Pool, run: (session: Session, tenant: string) => Promise<void>): Promise<void> {
    const resource = await started(pool, 2)
    for (let round = 0; round < 4; round += 1) {
      const both = round % 2 === 0 ? ['anna', 'ben'] : ['ben', 'anna']
      await Promise.all(
        both.map((tenant) => inBranch(resource, (session) => tenants.run(tenant, () => run(session, tenant)))),
      )
    }
    expect(await sql('select tenant, text, count(*)::int as n from note group by 1, 2 order by 1')).toEqual([
      { tenant: 'anna', text: 'of anna', n: 12 },
      { tenant: 'ben', text: 'of ben', n: 12 },
    ])
  }

  test("set by the pool's listeners for each client", async () => {
    await sql(rows)
    const pool = poolOf({ connectionString: url.replace('postgres@', 'clerk@') })
    let lent = 0
    pool.on('acquire', (client) => {
      lent += 1
      void client.query("select set_config('app.tenant', $1, false)", [tenants.getStore() ?? ''])
    })
    pool.on('release', (_, client) => {
      lent -= 1
      void client.query('reset app.tenant')
    })
    await work(pool, async ({ sql, db }, tenant) => {
      await sql.query(add, [`of ${tenant}`])
      await Promise.all([add, add].map((text) => inside(db, [text, [`of ${tenant}`]])))
      expect((await db.query(see)).rows).toEqual([{ tenant }])
    })
    expect(lent).toBe(0)
  })

  test('set by the operation itself, on connections that the service sets up by three statements', async () => {
    await sql(rows)
    await sql("alter table note add region text check (region = 'eu')")
    await sql("alter table note alter region set default current_setting('app.region')")
    const pool = poolOf({ connectionString: url.replace('postgres@', 'clerk@') })
    const listener: Listener = async (client) => {
      await client.query("set app.service = 'orders'")
      await client.query("set time zone 'Asia/Tokyo'")
      await client.query("set app.region = 'eu'")
    }
    pool.on('connect', listener)
    await work(pool, async ({ sql, db }, tenant) => {
      await sql.query("select set_config('app.tenant', $1, false)", [tenant])
      await sql.query(add, [`of ${tenant}`])
      await Promise.all([add, add].map((text) => inside(db, [text, [`of ${tenant}`]])))
      expect((await sql.query(see)).rows).toEqual([{ tenant }])
    })
  })

  test('set by awaited listeners, while the operation chooses the isolation, and rolls back what has failed', async () => {
    await sql(rows)
    const pool = poolOf({ connectionString: url.replace('postgres@', 'clerk@') })
    const onAcquire: Listener = (client) => client.query("select set_config('app.tenant', 'anna', false)")
    pool.on('acquire', onAcquire)
    const onRelease = (_: unknown, client: pg.PoolClient): unknown => client.query('reset app.tenant')
    pool.on('release', onRelease)
    const resource = await started(pool)
    await inBranch(resource, async ({ sql }) => {
      await sql.query('set transaction isolation level repeatable read')
      await sql.query('savepoint part')
      await expect(sql.query(add, [null])).rejects.toMatchObject({ code: '23502' })
      await sql.query('rollback to savepoint part')
      await sql.query(add, ['of anna'])
    })
    expect(await sql('select * from note')).toEqual([{ tenant: 'anna', text: 'of anna' }])
  })

  describe('with listeners that reset it for each returned client,', () => {
    const reset = async (work: (client: pg.PoolClient) => Promise<unknown>): Promise<void> => {
      await sql(rows)
      const pool = poolOf({ connectionString: url.replace('postgres@', 'clerk@') })
      pool.on('acquire', (client) => void client.query("set app.tenant = 'anna'"))
      pool.on('release', (_, client) => void client.query('reset app.tenant'))
      const resource = await started(pool)
      await inBranch(resource, async ({ db }) => {
        const client = await db.connect()
        for (const text of ['begin', "insert into note values ('anna', 'taken back')", 'rollback'])
          await client.query(text)
        await work(client)
        await inside(db, [add, ['of anna']])
      })
    }

    test('a transaction is rolled back, and the branch goes on', async () => {
      await reset(async (client) => client.release())
      expect(await sql('select * from note')).toEqual([{ tenant: 'anna', text: 'of anna' }])
    })

    test('statements of a transaction after its rollback are not written outside of it', async () => {
      const late = reset(async (client) => {
        client.release()
        await client.query(add, ['late']).catch(() => undefined)
      })
      await expect(late).rejects.toThrow('or was rolled back: insert into note')
      expect(await sql('select * from note')).toEqual([])
    })
  })

  test('set by listeners for two in the same branch, which take turns, and are refused if one runs inside the other', async () => {
    await sql(rows)
    const pool = poolOf({ connectionString: url.replace('postgres@', 'clerk@') })
    pool.on(
      'acquire',
      (client) => void client.query("select set_config('app.tenant', $1, false)", [tenants.getStore()]),
    )
    const resource = await started(pool)
    for (const [text, values] of [
      [add, ['of ben']],
      ['select from note', []],
    ] as const) {
      const nested = inBranch(resource, async ({ db }) => {
        const client = await tenants.run('anna', () => db.connect())
        await client.query('begin')
        await tenants.run('ben', () => inside(db, [text, values]))
        await client.query(add, ['of anna'])
        await client.query('commit')
        client.release()
      })
      await expect(nested).rejects.toThrow('as the tenant of row-level security')
      expect(await sql('select * from note')).toEqual([])
    }
    await inBranch(resource, ({ db }) =>
      Promise.all(['anna', 'ben'].map((tenant) => tenants.run(tenant, () => inside(db, [add, [`of ${tenant}`]])))),
    )
    expect(await sql('select * from note')).toEqual([
      { tenant: 'anna', text: 'of anna' },
      { tenant: 'ben', text: 'of ben' },
    ])
  })
})

test("the service's type parsers do not affect Verdict's own statements", async () => {
  const copy = copyOf('pg')
  const shout: pg.CustomTypesConfig = { getTypeParser: () => (text: string) => `${text}!` }
  const firstCustomType = 16_384
  const usual = Array.from({ length: firstCustomType }, (_, type) => pg.types.getTypeParser(type) as () => unknown)
  for (const type of usual.keys()) pg.types.setTypeParser(type, () => 'nothing') // for the whole process
  closing.push(async () => {
    for (const [type, parser] of usual.entries()) pg.types.setTypeParser(type, parser)
  })
  const resource = postgres({ pool: poolOf({ types: shout }, copy) })
  closing.push(() => resource.stop())
  const { capacity, schedules, calls } = await resource.start({ participant: payments })
  expect(capacity).toBeGreaterThan(0)
  const branch = await resource.open({ lockTimeoutMs: 300 })
  expect((await branch.session.sql.query('select 1 as n')).rows).toEqual([{ n: '1!' }])
  expect(await branch.prepare(makeNote())).toEqual({ kind: 'read-only' })
  const writing = await resource.open({ lockTimeoutMs: 300 })
  await debit(writing, 'a1')
  const note = makeNote({ results: [encodePayload('a result', 'a result')] })
  expect(await writing.prepare(note)).toEqual({ kind: 'prepared' })
  expect(await resource.finish(note, 'committed')).toBe('done')
  const row = await resource.look(note.id)
  expect(row).toMatchObject({ state: 'committed', digest: note.digest })
  expect(row.state === 'committed' && row.results?.map((one) => decodePayload(one, 'a result'))).toEqual(['a result'])

  const group = groupOf(note.id)
  const schedule = { group, name: 'closeBooks' }
  const from = { text: '0 3 * * * UTC', lastMs: Date.UTC(2026, 0, 1, 3) }
  expect(await schedules?.move({ ...schedule, from: undefined, to: from })).toBe(true)
  const call = { key: callKey(note.id, 1), operation: 'closeBooks', input: encodePayload(1, 'an input') }
  expect(
    await schedules?.move({ ...schedule, from, to: from, due: { atMs: from.lastMs + 1, call, maxFailed: 1 } }),
  ).toBe(true)
  const read = await schedules?.read(group)
  expect(read?.rows).toEqual(new Map([['closeBooks', from]]))
  expect(read?.nowMs).toBeGreaterThan(from.lastMs)
  expect((await calls?.list(group))?.calls).toMatchObject([{ key: call.key, due: expect.any(Date) as Date }])
  expect(await calls?.look({ groups: [group], operations: ['closeBooks'] }, 10)).toMatchObject({
    count: 1,
    dueForMs: expect.any(Number) as number,
  })
  const claim = { key: call.key, tries: 1, forgiven: 0, isCounted: false }
  const job = await calls?.open(claim, { lockTimeoutMs: 300, budgetMs: 10_000 })
  await job?.rollback()
  expect(job && decodePayload(job.input, 'an input')).toBe(1)
})

test.each(['hex', 'escape'])("Verdict's type parsers read bytes and arrays with bytea_output = %s", async (format) => {
  const bytes = Buffer.from(Array.from({ length: 256 }, (_, byte) => byte))
  const texts = ['', 'plain', 'NULL', '\\x41', '\\101', '{"a", b}\n\\']
  const row = { bytes, texts, list: [bytes, ...texts.map((text) => Buffer.from(text))], empty: [] }
  const text = 'select $1::bytea as bytes, $2::text[] as texts, $3::bytea[] as list, $4::bytea[] as empty'
  const pool = poolOf({ options: `-c bytea_output=${format}` })
  expect((await pool.query({ text, values: Object.values(row), types: internalTypes })).rows).toEqual([row])
})

test('a checkout that still waits for a listener refuses the branch, because its statements would be lost', async () => {
  const pool = poolOf()
  const resource = await started(pool)
  const listening = Promise.withResolvers<void>()
  const committing = inBranch(resource, async ({ db }) => {
    await db.query('update account set cents = 99')
    pool.on('acquire', (): unknown => listening.promise)
    void db.connect()
  })
  await expect(committing).rejects.toThrow('was waiting for a connection of the pool')
  listening.resolve()
})

test("a listener that repeats the pool's level for each client keeps the level that the operation has chosen", async () => {
  const pool = poolOf({ options: '-c default_transaction_isolation=serializable' })
  const repeatLevel = vi.fn((client: pg.PoolClient): unknown =>
    client.query('set session characteristics as transaction isolation level serializable'),
  )
  pool.on('acquire', repeatLevel)
  await inBranch(await started(pool), async ({ sql, db }) => {
    await sql.query('set transaction isolation level repeatable read')
    repeatLevel.mockClear()
    const client = await db.connect()
    expect(repeatLevel).toHaveBeenCalledOnce()
    await client.query('begin')
    const { rows } = await client.query("select current_setting('transaction_isolation') as level")
    await client.query('commit')
    client.release()
    expect(rows).toEqual([{ level: 'repeatable read' }])
  })
})
