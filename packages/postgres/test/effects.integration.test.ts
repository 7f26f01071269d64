import pg from 'pg'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { until } from '../../../infra/servers/until.ts'
import type { Connection } from '../src/connection/connection.ts'
import { terminable, terminate } from '../src/connection/terminate.ts'
import { makeNote, opened, TestDatabase } from './test-database.ts'

let testDb: TestDatabase
let listener: pg.Client
const received: (string | undefined)[] = []

beforeAll(async () => {
  testDb = await TestDatabase.make()
  const { port } = testDb.server
  await testDb.sql(`
    create function notify_orders(what text) returns void language plpgsql as $$ begin perform pg_notify('orders', what); end $$;
    create function cents_of(account text) returns int language plpgsql as $$ begin return 1; end $$;
    create view notifying as select notify_orders('a view')::text as sent;
    create table remote (what text);
    create extension postgres_fdw;
    create server elsewhere foreign data wrapper postgres_fdw options (host '127.0.0.1', port '${port}', dbname 'postgres');
    create user mapping for postgres server elsewhere options (user 'postgres', password_required 'false');
    create foreign table mailbox (what text) server elsewhere options (table_name 'remote');
    create function post(what text) returns void language sql volatile as $$ insert into mailbox values (what) $$;
    create view posting as select post('a view')::text as posted`)
  listener = new pg.Client({ connectionString: testDb.server.url })
  listener.on('notification', ({ payload }) => received.push(payload))
  await listener.connect()
  await listener.query('listen orders')
})
afterAll(async () => {
  await listener.end()
  await testDb[Symbol.asyncDispose]()
})

const remote = async (): Promise<readonly string[]> =>
  (await testDb.sql<{ what: string }>('select what from remote')).map(({ what }) => what)

describe.each([
  ["notify orders, 'a command'", 'a command'],
  ["select pg_notify('orders', 'a query')", 'a query'],
  ["select notify_orders('a function')", 'a function'],
  ["do $$ begin perform pg_notify('orders', 'a block'); end $$", 'a block'],
  [
    "delete from account where id = 'none' or pg_notify('orders', 'a change of nothing') is null",
    'a change of nothing',
  ],
])('an effect that leaves no row here, %s,', (statement, what) => {
  test('is final in a one-phase commit', async () => {
    const resource = await testDb.start()
    const branch = await opened(resource)
    await branch.session.sql.query(statement)
    const note = { ...makeNote(), rowAlways: false }
    expect(await branch.commit(note)).toEqual({ kind: 'committed' })
    // A repeated request does not run it again.
    expect(await resource.look(note.id)).toMatchObject({ state: 'committed', mode: 'lone' })
    await until(async () => received.includes(what)) // the listener has received the notification
  })

  test('refuses a transaction with other branches, and the error names the alternative', async () => {
    const branch = await opened(await testDb.start())
    await branch.session.sql.query(statement)
    expect(await branch.prepare(makeNote())).toMatchObject({
      kind: 'refused',
      reason: {
        retryable: false,
        message: expect.stringMatching(/NOTIFY.*outbox.*Notifications .* no other participant writes/),
      },
    })
  })
})

test.each([
  "select post('a function')",
  "insert into mailbox values ('a statement')",
  "with sent as (insert into mailbox values ('a CTE') returning what) select what from sent",
  'select * from posting',
])('a write to a foreign table is never reported as committed and then lost: %s', async (statement) => {
  await testDb.sql('truncate remote')
  const resource = await testDb.start()
  const [alone, together] = [await opened(resource), await opened(resource)]
  await together.session.sql.query(statement)
  // No one-phase commit is recommended: the other server commits before this one, which may still fail.
  expect(await together.prepare(makeNote())).toMatchObject({
    kind: 'refused',
    reason: {
      retryable: false,
      message: expect.stringMatching(/a separate participant for (its|their) database\.( Notifications|$)/),
    },
  })
  expect(await remote()).toEqual([])
  await alone.session.sql.query(statement)
  expect(await alone.commit({ ...makeNote(), rowAlways: false })).toEqual({ kind: 'committed' })
  expect(await remote()).toHaveLength(1)
})

test('a branch that only reads a foreign table is read-only', async () => {
  const branch = await opened(await testDb.start())
  await branch.session.sql.query('select * from mailbox')
  expect(await branch.prepare(makeNote())).toEqual({ kind: 'read-only' })
})

test.each([
  ['terminates the session of a branch', { isReused: false, history: 'first' }, 0],
  ['spares a younger session with the same process id', { isReused: true, history: 'first' }, 1],
  ['spares a session with the same process id on another timeline', { isReused: false, history: 'second' }, 1],
])('terminate %s', async (_, { isReused, history }, sessionsLeft) => {
  const query = async ({ text, values }: pg.QueryConfig): Promise<unknown> => listener.query(text, values)
  const open = async (): Promise<Connection> => ({ query, history: 'first' }) as unknown as Connection
  const connector = terminable({ open, isOutOfConnections: () => false })
  const earlier = await connector.open(false)
  const client = new pg.Client({ connectionString: testDb.server.url }).on('error', () => undefined)
  await client.connect()
  const [{ pid }] = (await client.query('select pg_backend_pid() as pid')).rows
  const victim = Object.assign(isReused ? earlier : await connector.open(false), { pid })
  await terminate({ query, history } as unknown as Connection, victim)
  expect(await testDb.sql(`select from pg_stat_activity where pid = ${pid}`)).toHaveLength(sessionsLeft)
  await client.end()
})

test('a notification that no statement shows is sent in a one-phase commit', async () => {
  const branch = await opened(await testDb.start())
  await branch.session.sql.query('select * from notifying')
  expect(await branch.commit({ ...makeNote(), rowAlways: false })).toEqual({ kind: 'read-only' })
  await until(async () => received.includes('a view')) // the listener has received the notification
})

test.each([
  'select pg_advisory_xact_lock(1)',
  "delete from account where id = 'none' or not pg_try_advisory_xact_lock(1)",
  'lock table remote in share mode',
])('a lock of the transaction is held until its outcome, though its branch only read: %s', async (statement) => {
  const resource = await testDb.start()
  const branch = await opened(resource)
  await branch.session.sql.query(statement)
  const note = makeNote()
  expect(await branch.prepare(note)).toEqual({ kind: 'prepared', locksOnly: true, unchanged: true })
  const locks =
    "select from pg_locks where locktype = 'advisory' or mode = 'ShareLock' and relation = 'remote'::regclass"
  const isHeld = async (): Promise<boolean> => (await testDb.sql(locks)).length > 0
  expect(await isHeld()).toBe(true)
  expect(await resource.finish(note, 'committed')).toBe('done')
  expect(await isHeld()).toBe(false)
})

test('a query of functions without effects is read-only', async () => {
  await testDb.sql('alter function cents_of stable')
  const branch = await opened(await testDb.start())
  await branch.session.sql.query("select cents_of('a1'), lower(id), random(), now(), count(*) from account group by id")
  expect(await branch.prepare(makeNote())).toEqual({ kind: 'read-only' })
})
