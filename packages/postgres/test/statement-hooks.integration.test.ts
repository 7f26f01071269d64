import { type OpenBranch, type Resource, ResourceRefusal } from '@verdict/participant'
import type pg from 'pg'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import type { PostgresOptions } from '../src/options.ts'
import { type PostgresSession, postgres } from '../src/resource.ts'
import { makeNote, payments, TestDatabase } from './test-database.ts'

type Session = PostgresSession & { readonly db: pg.Pool }

let testDb: TestDatabase
let resource: Resource<Session>
let branch: OpenBranch<Session>
let pool: pg.Pool
/** The calls of the hooks. */
let calls: string[]
let nextWait: Promise<void> | undefined

beforeAll(async () => {
  testDb = await TestDatabase.make()
  await testDb.sql(`
    create table booking (id serial, during int4range, "update" text, exclude using gist (during with &&));
    insert into booking (during) values ('[1,5)');
    create table seat (n int unique deferrable initially deferred);
    create sequence sent;
    create function lock_account() returns int language sql as 'select cents from account limit 1 for update';
    create function total() returns bigint stable language sql as 'select sum(cents) from account';
    create procedure tidy() language sql as 'select 1'`)
})
afterAll(() => testDb[Symbol.asyncDispose]())

/** Gives each test of a group a branch with hooks. */
function useBranches(options: PostgresOptions): void {
  beforeAll(async () => {
    resource = postgres({ ...options, connectionString: testDb.server.url, db: (lent) => lent })
    await resource.start({ participant: payments })
    return () => resource.stop()
  })
  beforeEach(async () => {
    calls = []
    branch = await resource.open({ lockTimeoutMs: 5_000 })
    branch.watchStatements?.({
      beforeStatement() {
        calls.push('before')
        const wait = nextWait
        nextWait = undefined
        return wait
      },
      afterStatement: () => void calls.push('after'),
    })
    pool = branch.session.db
    return () => branch.rollback()
  })
}

/** Sends a statement that has to wait until the test ends the wait. */
async function delayed(send: () => Promise<pg.QueryResult>) {
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  nextWait = promise
  const answer = send()
  answer.catch(() => undefined)
  await expect.poll(() => nextWait === undefined, { interval: 1 }).toBe(true)
  return { answer, resolve, reject }
}

describe('a lost connection', () => {
  useBranches({})

  test('fails a delayed statement and all later ones, without the end of their waits', async () => {
    const { rows } = await pool.query('select pg_backend_pid() as pid')
    const { answer } = await delayed(() => pool.query('select * from account'))
    await testDb.sql(`select pg_terminate_backend(${rows[0].pid})`)
    await expect(answer).rejects.toThrow('terminating connection')
    calls = []
    await expect(pool.query('select * from account')).rejects.toThrow()
    expect(calls).not.toContain('before')
  })
})

describe('which statements call the hooks (R38)', () => {
  useBranches({})

  test.each([
    'select * from account for update',
    '(select * from account FOR NO KEY UPDATE skip locked)',
    'select * from account for /* why */ share',
    'select * from account for key share',
    'lock table account',
    'select pg_advisory_xact_lock(1)',
    'select pg_try_advisory_lock(1)',
    '/* tag */ update account set cents = 1 where false',
    'delete from account',
    'truncate booking',
    'merge into account using seat on false when matched then do nothing',
    "insert into account values ('a1', 1) on conflict do nothing",
    'insert into seat select cents from account for share',
    'with gone as (delete from account returning id) select * from gone',
    'call tidy()',
    'do $$ begin end $$',
    'select lock_account()',
    'insert into seat values (lock_account())',
    'select count(*), now(), total() from account',
    "select set_config('app.tenant', 'a', true)",
    'select json_build_array(n::numeric(9, 2)) from account join lateral (select 1) as one(n) on true',
    `INSERT INTO "public"."booking" ("id","update") VALUES (DEFAULT,'delete; Ann (sales)') RETURNING "id";`,
    "insert into account (id, cents) values (gen_random_uuid(), nextval('booking_id_seq')) -- for update",
    'with added as (insert into seat (n) values (1) returning n) select * from added',
  ])('«%s» does', async (text) => {
    await pool.query(text)
    expect(calls).toEqual(['before', 'after'])
  })

  test('a statement that fails does', async () => {
    await expect(pool.query("insert into account values ('a1', 1)")).rejects.toMatchObject({ code: '23505' })
    expect(calls).toEqual(['before', 'after'])
  })

  test('a deferred constraint does when it is checked', async () => {
    await pool.query('insert into seat values (1), (1)')
    await expect(pool.query('set constraints all immediate')).rejects.toMatchObject({ code: '23505' })
    expect(calls).toEqual(['before', 'after', 'before', 'after'])
  })

  test('a fetch from a cursor does', async () => {
    await pool.query('declare page cursor for select * from account')
    await pool.query('fetch 1 from page')
    await pool.query('close page')
    expect(calls).toEqual(['before', 'after', 'before', 'after'])
  })

  test("commands that read no data and Verdict's own statements call no hook", async () => {
    const client = await pool.connect()
    const commands = ['begin', "set local app.tenant = 'a'", 'savepoint a', 'rollback to a', 'show role', 'commit']
    for (const text of commands) await client.query(text)
    client.release()
    expect(await branch.prepare(makeNote())).toEqual({ kind: 'read-only' })
    expect(calls).toEqual([])
  })
})

describe.each<[string, PostgresOptions]>([
  ['in a pipeline', { capacity: 1 }],
  ['without a pipeline', { capacity: 1, proxy: 'session' }],
  ['with statement savepoints', { capacity: 1, statementSavepoints: true }],
])('a delayed statement %s (R38)', (_, options) => {
  useBranches(options)
  const read = "select cents from account where id = 'a1'"
  const add = "update account set cents = cents + 1 where id = 'a1' returning cents"
  // A sequence shows that the statement has reached the server, even after a rollback.
  const leaveTrace = "select nextval('sent')"
  const expectNoTrace = async (): Promise<void> =>
    expect(await testDb.sql('select is_called from sent')).toEqual([{ is_called: false }])

  test('stays ahead of later statements, savepoints and the release of its client', async () => {
    const client = await pool.connect()
    await client.query('begin')
    const first = await delayed(() => client.query("update account set cents = 1 where id = 'a1'"))
    const saved = client.query('savepoint a')
    const second = await delayed(() => client.query(add))
    const rest = [client.query('rollback to a'), client.query('commit')]
    client.release()
    const last = pool.query(read)
    second.resolve()
    await testDb.sql(add) // the row is not locked yet
    first.resolve()
    await Promise.all([first.answer, saved, ...rest])
    expect((await second.answer).rows).toEqual([{ cents: 2 }])
    expect((await last).rows).toEqual([{ cents: 1 }])
  })

  test.each([`${read} and total() > 0`, "select set_config('app.tenant', 'a', true)"])(
    'takes the read view of REPEATABLE READ only after the wait: %s',
    async (text) => {
      const client = await pool.connect()
      await client.query('begin isolation level repeatable read')
      const { answer, resolve } = await delayed(() => client.query(text))
      const committed = await testDb.sql(add)
      resolve()
      await answer
      expect((await client.query(read)).rows).toEqual(committed)
    },
  )

  test.each([
    ['commit', ['begin', "set local app.tenant = 'a'"]],
    ['reset all', ["set app.tenant = 'a'"]],
  ])('may be a «%s» that takes the read view to restore settings', async (command, setup) => {
    await branch.session.sql.query('set transaction isolation level repeatable read')
    const client = await pool.connect()
    for (const text of setup) await client.query(text)
    const { answer, resolve } = await delayed(() => client.query(command))
    const committed = await testDb.sql(add)
    resolve()
    await answer
    expect((await client.query(read)).rows).toEqual(committed)
  })

  test('is never sent after a rollback, which does not wait and keeps the connection', async () => {
    const { rows } = await pool.query('select pg_backend_pid()')
    const { answer, resolve } = await delayed(() => pool.query(leaveTrace))
    await branch.rollback()
    branch = await resource.open({ lockTimeoutMs: 5_000 })
    resolve()
    expect((await branch.session.sql.query('select pg_backend_pid()')).rows).toEqual(rows)
    await expect(answer).rejects.toThrow('The branch has ended')
    await expectNoTrace()
  })

  test('refuses the branch if it was not awaited', async () => {
    const { answer, resolve } = await delayed(() => pool.query(leaveTrace))
    expect(await branch.commit({ ...makeNote(), rowAlways: false })).toMatchObject({ kind: 'refused' })
    branch = await resource.open({ lockTimeoutMs: 5_000 })
    resolve()
    await answer.catch(() => undefined)
    await expectNoTrace()
  })

  test('fails with the error of its wait, after which the branch cannot commit', async () => {
    const before = await testDb.sql(read)
    await pool.query(add)
    const { answer, reject } = await delayed(() => pool.query(leaveTrace))
    const reason = { code: 'lock-timeout', message: 'The wait has timed out.', retryable: true }
    const error = new ResourceRefusal(reason)
    reject(error)
    await expect(answer).rejects.toBe(error)
    await expect(pool.query(leaveTrace)).rejects.toBe(error)
    expect(await branch.commit({ ...makeNote(), rowAlways: false })).toEqual({ kind: 'refused', reason })
    expect(await testDb.sql(read)).toEqual(before)
    await expectNoTrace()
  })
})
