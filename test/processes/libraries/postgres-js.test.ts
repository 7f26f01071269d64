import type { OpenBranch, Resource } from '@verdict/participant'
import { type PostgresSession, postgres, postgresJs } from '@verdict/postgres'
import pg from 'pg'
import createSql, { type Sql } from 'postgres'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { makeNote, payments, TestDatabase } from '../../../packages/postgres/test/test-database.ts'

let testDb: TestDatabase
let resource: Resource<PostgresSession & { readonly db: Sql }>
let own: Sql
beforeAll(async () => {
  testDb = await TestDatabase.make()
  await testDb.sql(`
    create type mood as enum ('good', 'bad');
    create table thing (id int primary key, moods mood[], note jsonb, bytes bytea, at timestamptz, day date, size bigint, list int[], price numeric)`)
  resource = postgres({ connectionString: testDb.server.url, db: postgresJs(createSql) })
  await resource.start({ participant: payments })
  own = createSql(testDb.server.url)
})
afterAll(async () => {
  await own.end()
  await resource.stop()
  await testDb[Symbol.asyncDispose]()
})

let branch: OpenBranch<PostgresSession & { readonly db: Sql }>
let sql: Sql
beforeEach(async () => {
  await testDb.sql('update account set cents = 100; truncate thing')
  branch = await resource.open({ lockTimeoutMs: 200 })
  sql = branch.session.db
  return () => branch.rollback()
})

const thing = {
  id: 1,
  moods: ['good', 'bad'],
  note: [],
  bytes: Buffer.from([0, 255, 39, 92]),
  at: new Date(1),
  day: '2026-01-02',
  size: '9007199254740993',
  list: [1, null, -3],
  price: '0.10',
}

test.each(['outside of a transaction', 'in a transaction'])(
  'values are sent and returned as on a plain connection, %s',
  async (where) => {
    const store = (on: Sql) =>
      on`insert into thing ${on(thing)} returning *, ${'ü\u{1f600}'}::text as text, ${null}::int as nothing`
    const found = where === 'in a transaction' ? await sql.begin((tx) => store(tx as never)) : await store(sql)
    await branch.rollback()
    expect([...found]).toEqual([...(await store(own))])
    expect(found[0]).toMatchObject({ moods: ['good', 'bad'], note: [], size: '9007199254740993', nothing: null })
  },
)

test('an error is the one that the server sent', async () => {
  const fail = (on: Sql): Promise<unknown> =>
    on`insert into account values (${'a1'}, 1)`.catch(({ message, ...fields }: Error) => ({ ...fields, message }))
  expect(await fail(sql)).toEqual(await fail(own))
})

describe('is refused', () => {
  test.each<[string, RegExp, (on: Sql) => PromiseLike<unknown>]>([
    ['commit', /COMMIT is not allowed in an operation/, (on) => on`commit`],
    ['a rollback behind a comment', /ROLLBACK is not allowed in an operation/, (on) => on.unsafe('/* a */ rollback')],
    ['several statements', /multiple commands/, (on) => on.unsafe('select 1; commit')],
    ['a cursor', /Cursors and streams/, (on) => on`select 1`.cursor(1, () => undefined)],
    ['copying out', /COPY TO STDOUT is not supported/, (on) => on`copy account to stdout`.readable()],
    ['copying in', /COPY FROM STDIN gets no rows/, (on) => on`copy account from stdin`.writable()],
  ])('%s, and so is the branch', async (_, words, execute) => {
    await sql`update account set cents = 7 where id = ${'a1'}`
    const failure: unknown = await execute(sql).then(undefined, (error: unknown) => error)
    expect(failure).toMatchObject({ message: expect.stringMatching(words) })
    expect(resource.explain(failure, branch.session)?.message).toMatch(words)
    expect(await testDb.cents('a1')).toBe(100)
    expect(await branch.commit({ ...makeNote(), rowAlways: false })).toMatchObject({
      kind: 'refused',
      reason: { message: expect.stringMatching(words) },
    })
  })

  test('preparing it, and then the branch, which a transaction was left open in', async () => {
    const preparing = sql.begin((tx) => tx.prepare('mine') as never)
    await expect(preparing).rejects.toThrow(/PREPARE TRANSACTION is not allowed in an operation/)
    expect(await branch.prepare(makeNote())).toMatchObject({ kind: 'refused' })
    expect(await testDb.gids()).toEqual([])
  })

  test('an option that would create named statements on the server, with the remedy', async () => {
    const named = postgres({
      connectionString: testDb.server.url,
      db: postgresJs((options) => createSql({ ...options, prepare: true })),
    })
    await named.start({ participant: payments })
    const other = await named.open({ lockTimeoutMs: 200 })
    await expect(other.session.db`select ${1}::int`.execute()).rejects.toThrow(/Do not override prepare: false/)
    await other.rollback()
    await named.stop()
  })

  test('a library that is not the option itself, or that has a separate pool', async () => {
    const library = postgresJs(createSql)
    const wrapped = postgres({ connectionString: testDb.server.url, db: (pool) => library(pool) })
    await wrapped.start({ participant: payments })
    const other = await wrapped.open({ lockTimeoutMs: 200 })
    expect(() => other.session.db).toThrow(/directly as the option db/)
    await other.rollback()
    await wrapped.stop()
    expect(() => library(new pg.Pool())).toThrow(/directly as the option db/)
  })
})

test('statements of both sessions run in the branch, each with its own answer', async () => {
  const execute = async (n: number): Promise<unknown> => {
    if (n % 3 === 0) return (await branch.session.sql.query('select $1::int as n', [n])).rows[0]
    return n % 3 === 1
      ? (await sql`select ${n}::int as n`)[0]
      : (await sql`select ${`${n}`}::int as n, ${'text'} as t`)[0]
  }
  const found = await Promise.all(Array.from({ length: 60 }, (_, n) => execute(n)))
  expect(found).toEqual(found.map((_, n) => (n % 3 === 2 ? { n, t: 'text' } : { n })))
  expect(await branch.prepare(makeNote())).toEqual({ kind: 'read-only' })
})

test('what has an effect without a row keeps the branch until its outcome', async () => {
  await sql`select pg_advisory_xact_lock(${7})`
  const note = makeNote()
  expect(await branch.prepare(note)).toMatchObject({ kind: 'prepared' })
  expect(await own`select pg_try_advisory_xact_lock(7) as free`).toMatchObject([{ free: false }])
  expect(await resource.finish(note, 'aborted')).toBe('done')
})

test('cancelling a statement stops neither it nor anything else', async () => {
  const holder = await own.reserve()
  await holder`select pg_advisory_lock(8)`
  await sql`set local lock_timeout = 0`
  const slow = sql`select pg_advisory_xact_lock(8), ${'done'} as done`
  void slow.execute()
  await expect.poll(() => own`select from pg_locks where locktype = 'advisory' and not granted`).toHaveLength(1)
  await slow.cancel()
  await holder`select pg_advisory_unlock(8)`
  holder.release()
  expect(await slow).toMatchObject([{ done: 'done' }])
  expect(await sql`select 1 as n`).toMatchObject([{ n: 1 }])
})

test('a session that the server ends is reported as lost, and may be retried', async () => {
  const [row] = await sql<{ pid: number }[]>`select pg_backend_pid() as pid`
  await own`select pg_terminate_backend(${row?.pid ?? 0}, 1000)`
  const failure: unknown = await sql`select 1`.catch((error: unknown) => error)
  expect(resource.explain(failure, branch.session)).toMatchObject({ code: 'resource-refused', retryable: true })
})

test('variables that are meant for real connections change nothing', async () => {
  const variables = {
    PGSSLMODE: 'require',
    PGREQUIREAUTH: 'scram-sha-256',
    PGCHANNELBINDING: 'require',
    PGTARGETSESSIONATTRS: 'read-write',
  }
  const before = { ...process.env }
  Object.assign(process.env, variables)
  try {
    expect(await sql`select 1 as n`).toMatchObject([{ n: 1 }])
  } finally {
    for (const name of Object.keys(variables)) delete process.env[name]
    Object.assign(process.env, before)
  }
})

test.each(['Ann', 'Ann (sales)', 'Ann from sales', 'from', "O'Neil; --", 'set local ', 'set_config(', 'lastval()'])(
  "Drizzle's recipe for Supabase commits for the user %s",
  async (name) => {
    const claims = "select current_setting('request.jwt.claims') as name"
    await sql.begin(async (inner) => {
      await inner.unsafe(`
        -- auth.jwt()
        select set_config('request.jwt.claims', '${name.replaceAll("'", "''")}', TRUE);
        -- set local role
        set local role pg_monitor;`)
      expect([...(await inner.unsafe(claims))]).toEqual([{ name }])
      await inner.unsafe("select set_config('request.jwt.claims', NULL, TRUE); reset role;")
    })
    await sql`insert into thing (id) values (1)`
    expect(await branch.commit({ ...makeNote(), rowAlways: true })).toMatchObject({ kind: 'committed' })
  },
)

test.each([
  ['before', { kind: 'refused', reason: { message: expect.stringContaining('Two clients were in use') } }],
  ['after', { kind: 'committed' }],
])('a query %s the release of a reserved connection with a setting', async (when, expected) => {
  const reserved = await sql.reserve()
  for (const text of ["set app.tenant = 'ann'", 'select 2']) await reserved.unsafe(text)
  if (when === 'before') await sql`select 3`
  await reserved`reset app.tenant`
  reserved.release()
  await sql`select 4`
  expect(await branch.commit({ ...makeNote(), rowAlways: true })).toMatchObject(expected)
})
