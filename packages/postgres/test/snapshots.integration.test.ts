import type { BranchSnapshot, CommitResult, OpenBranch, Resource, SnapshotFacts } from '@verdict/participant'
import { type Epoch, groupOf, participantName, type TransactionId } from '@verdict/protocol'
import pg from 'pg'
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from 'vitest'
import { noPgBouncer, pgBouncerProgram, startPgBouncer } from '../../../infra/servers/pgbouncer.ts'
import { until } from '../../../infra/servers/until.ts'
import { schemaSql } from '../src/index.ts'
import type { PostgresSession } from '../src/resource.ts'
import { debit, makeNote, TestDatabase } from './test-database.ts'
import { Wire } from './wire.ts'

type Store = Resource<PostgresSession>
type Branch = OpenBranch<PostgresSession>

/** A limit that no step reaches, however slow the machine is. */
const longMs = 20_000

let testDb: TestDatabase
let admin: pg.Client
/** Its role has only the privileges that `verdict postgres schema` grants. */
let store: Store
const branches: Branch[] = []

const urlOf = (role: string, url = testDb.server.url): string => url.replace('postgres@', `${role}@`)

beforeAll(async () => {
  testDb = await TestDatabase.make()
  admin = new pg.Client(testDb.server.url)
  await admin.connect()
  await admin.query(
    `create role clerk login; grant select, update on account to clerk; ${schemaSql({ role: 'clerk' })}`,
  )
  store = await testDb.start({ connectionString: urlOf('clerk') })
})
afterAll(async () => {
  await admin.end()
  await testDb[Symbol.asyncDispose]()
})
beforeEach(() => admin.query('update account set cents = 100'))
afterEach(() => Promise.all(branches.splice(0).map((branch) => branch.rollback())))

async function joined(on = store, budgetMs = longMs): Promise<{ branch: Branch; steps: BranchSnapshot }> {
  const branch = await on.open({ lockTimeoutMs: 300, budgetMs, id: makeNote().id })
  branches.push(branch)
  const steps = branch.snapshot?.()
  if (steps === undefined) throw new Error('the resource has no snapshots')
  await steps.join()
  return { branch, steps }
}

async function snapshot(on = store): Promise<SnapshotFacts & { branch: Branch }> {
  const { branch, steps } = await joined(on)
  await steps.close(longMs)
  await steps.pin()
  return { branch, ...(await steps.reopen()) }
}

async function centsIn({ session }: Branch, id = 'a1'): Promise<number | undefined> {
  return (await session.sql.query<{ cents: number }>('select cents from account where id = $1', [id])).rows[0]?.cents
}

/** Takes one cent from an account, and commits in one phase. */
async function commitOne(on = store, note = makeNote(), lockTimeoutMs = longMs): Promise<CommitResult> {
  const branch = await on.open({ lockTimeoutMs })
  await debit(branch, 'a1')
  return branch.commit({ ...note, rowAlways: false })
}

const finds = async (text: string): Promise<boolean> => (await admin.query(text)).rowCount !== 0

function untilWaiting(forMs = 0): Promise<true> {
  const text = `select from pg_locks where locktype = 'advisory' and waitstart < clock_timestamp() - interval '${forMs} ms'`
  return until(() => finds(text))
}

test('a snapshot shows what was committed before the pin, and nothing later', async () => {
  const { branch, steps } = await joined()
  const [early, late] = [await testDb.prepared(store, 'a1'), await testDb.prepared(store, 'a2')]
  await steps.close(longMs)
  expect((await store.inDoubt(0, 10)).map(({ id }) => id)).toEqual([early.id, late.id])
  expect(await store.finish(early, 'committed')).toBe('done')
  await steps.pin()
  expect(await store.finish(late, 'committed')).toBe('done')
  await steps.reopen()
  await commitOne()
  expect([await centsIn(branch), await centsIn(branch, 'a2')]).toEqual([99, 100])
})

test('a one-phase commit waits at the closed gate, also for longer than its lock timeout', async () => {
  const { branch, steps } = await joined()
  await steps.close(longMs)
  const committing = commitOne(store, makeNote(), 50)
  await untilWaiting(200)
  await steps.pin()
  await steps.reopen()
  expect(await committing).toEqual({ kind: 'committed' })
  expect([await centsIn(branch), await testDb.cents('a1')]).toEqual([100, 99])
})

test('the gate closes only after the one-phase commits in progress, whichever release writes their rows', async () => {
  const [impatient, patient] = [await joined(), await joined()]
  await admin.query(`begin; update account set cents = 7 where id = 'a1';
    insert into verdict.branch (participant, id, digest, token, mode, state, xid)
    values ('payments', '${makeNote().id}', 'd', 't', 'lone', 'committed', pg_current_xact_id())`)
  const refusal = await impatient.steps.close(1).then(
    () => 'closed',
    (error: unknown) => error,
  )
  const closing = patient.steps.close(longMs)
  try {
    await untilWaiting()
  } finally {
    await admin.query('commit')
  }
  await closing
  await patient.steps.pin()
  await patient.steps.reopen()
  expect(await centsIn(patient.branch)).toBe(7)
  expect(refusal).toMatchObject({ reason: { retryable: true, message: expect.stringContaining('one-phase commit') } })
})

test.each(['close', 'pin'])(
  'the gate of an instance that hangs after %s opens, and that spoils the attempt',
  async (last) => {
    const { steps } = await joined()
    await steps.close(250)
    if (last === 'pin') await steps.pin().catch(() => undefined) // on a slow machine the gate has opened by now
    expect(await commitOne()).toEqual({ kind: 'committed' })
    const rest = last === 'pin' ? steps.reopen() : steps.pin().then(() => steps.reopen())
    await expect(rest).rejects.toThrow()
  },
)

test('an attempt is spoiled if its session has lost the gate', async () => {
  const { branch, steps } = await joined()
  await steps.close(longMs)
  await steps.pin()
  await branch.session.sql.query('select pg_advisory_unlock_all()') // as in a session that a proxy has replaced
  await expect(steps.reopen()).rejects.toMatchObject({ reason: { retryable: true } })
})

test('a rollback opens the gate, and leaves no setting in the session', async () => {
  const single = await testDb.start({ capacity: 1 })
  const { branch, steps } = await joined(single)
  await steps.close(longMs)
  await branch.rollback()
  await expect(steps.pin()).rejects.toThrow('The branch of the snapshot has ended')
  expect(await commitOne()).toEqual({ kind: 'committed' })
  const next = await single.open({ lockTimeoutMs: 300 })
  const { rows } = await next.session.sql.query(
    `select setting from pg_settings where name ~ '^idle_.*session_timeout'`,
  )
  expect(rows).toEqual([{ setting: '0' }, { setting: '0' }])
  await next.rollback()
  await single.stop()
})

test('an open snapshot may be idle for its whole budget', async () => {
  const { branch, steps } = await joined(store, 600_000)
  await steps.close(longMs)
  await steps.pin()
  await steps.reopen()
  const text = `select setting::int >= 600000 as "isLong" from pg_settings where name = 'idle_in_transaction_session_timeout'`
  expect((await branch.session.sql.query(text)).rows).toEqual([{ isLong: true }])
})

test('two participants in one database close their gates together, while a commit waits at one', async () => {
  const other = await testDb.start({}, participantName('orders'))
  const both = [await joined(), await joined(other)] as const
  await both[0].steps.close(longMs)
  const committing = commitOne()
  await untilWaiting()
  await both[1].steps.close(longMs)
  for (const { steps } of both) await steps.pin()
  for (const { steps } of both) await steps.reopen()
  expect(await committing).toEqual({ kind: 'committed' })
  await other.stop()
})

test('the gate neither waits for a vacuum of the journal, nor delays a floor', async () => {
  await admin.query('begin; lock verdict.floor, verdict.branch in share update exclusive mode')
  try {
    await (await joined()).steps.close(longMs)
    expect(await store.raiseFloor(groupOf(makeNote().id), 1 as Epoch)).toBe('raised')
  } finally {
    await admin.query('rollback')
  }
})

test.each(['repeatable read', 'serializable'])(
  'snapshots and the gate work for a role whose default is %s',
  async (level) => {
    const options = encodeURIComponent(`-c default_transaction_isolation=${level.replace(' ', '\\ ')}`)
    const isolated = await testDb.start({ connectionString: `${urlOf('clerk')}?options=${options}` })
    const { branch, steps } = await joined(isolated)
    await steps.close(longMs)
    const committing = commitOne(isolated)
    await untilWaiting()
    await admin.query(`update account set cents = 5 where id = 'a2'`)
    await steps.pin()
    await steps.reopen()
    expect(await committing).toEqual({ kind: 'committed' })
    expect([await centsIn(branch), await centsIn(branch, 'a2')]).toEqual([100, 5])
    await isolated.stop()
  },
)

test('a snapshot names the groups with a committed row of its participant', async () => {
  const audit = await testDb.start({}, participantName('audit'))
  const idIn = (group: string): TransactionId => makeNote().id.replace('main', group) as TransactionId
  const ids = ['a', 'a-b', 'a2', 'zoo'].map(idIn)
  for (const id of ids) await commitOne(audit, makeNote({ id }))
  await commitOne(store, makeNote({ id: idIn('neighbour') }))
  await audit.tombstone(idIn('aborted'), makeNote().digest)
  expect((await snapshot(audit)).groups.toSorted()).toEqual(ids.map(groupOf).toSorted())
  await audit.stop()
})

test('another session can import the snapshot by its mark', async () => {
  const { marks } = await snapshot()
  await commitOne()
  await admin.query(`begin isolation level repeatable read; set transaction snapshot '${marks['snapshot']}'`)
  const { rows } = await admin.query(
    `select cents, $1 < pg_current_wal_lsn() as "isEarlier" from account where id = 'a1'`,
    [marks['lsn']],
  )
  await admin.query('rollback')
  expect(rows).toEqual([{ cents: 100, isEarlier: true }])
})

test('a server that refuses its log position gives a snapshot without that mark', async () => {
  await using wire = await Wire.to(testDb.server.port)
  const resource = await testDb.start({ connectionString: wire.url })
  wire.spoil('pg_current_wal_insert_lsn')
  const { branch, marks } = await snapshot(resource)
  expect([Object.keys(marks), await centsIn(branch)]).toEqual([['snapshot', 'server'], 100])
  await resource.stop()
})

test.each([
  'update account set cents = 0',
  'select from account for update',
  'select from account for key share',
  'create temporary table copy ()',
])('a snapshot refuses %s, and says what to do', async (text) => {
  const { session } = (await snapshot()).branch
  const error = await session.sql.query(text).catch((thrown: unknown) => thrown)
  expect(store.explain(error, session)).toMatchObject({
    retryable: false,
    message: expect.stringContaining('A snapshot is read-only, and takes no row locks. Use a transaction'),
  })
})

test.each([
  ['commit'],
  ['rollback'],
  ['commit and chain'],
  ['select 1; commit'],
  ['do $$ begin commit; end $$'],
  ['select 1 / 0'],
  ['select 1 / 0', 'rollback to verdict_snapshot'],
  ['reset all'],
  ['set transaction read write'],
  [`set transaction_isolation = 'read committed'`],
  ['reset transaction_isolation'],
  [`select set_config('transaction_' || 'isolation', null, true)`],
  [
    'savepoint s',
    'do $$ begin reset transaction_isolation; perform from account; raise division_by_zero; end $$',
    'rollback to s',
  ],
])('no later moment is read after %s', async (...texts) => {
  const { branch } = await snapshot()
  await commitOne()
  for (const text of texts) await branch.session.sql.query(text).catch(() => undefined)
  expect([100, 'refused']).toContain(await centsIn(branch).catch(() => 'refused'))
})

test('a read that is sent right behind a reset of the isolation is refused', async () => {
  const { branch } = await snapshot()
  await commitOne()
  const results = await Promise.allSettled([branch.session.sql.query('reset transaction_isolation'), centsIn(branch)])
  expect(results.map(({ status }) => status)).toEqual(['rejected', 'rejected'])
})

test('a snapshot refuses to read after a statement has ended its transaction unnoticed', async () => {
  await using wire = await Wire.to(testDb.server.port)
  const resource = await testDb.start({ connectionString: wire.url })
  const { branch } = await snapshot(resource)
  wire.spoil('select 4711', 'commit')
  await expect(branch.session.sql.query('select 4711')).rejects.toThrow('A statement ended the snapshot')
  await expect(centsIn(branch)).rejects.toThrow('A statement ended the snapshot')
  await resource.stop()
})

test('a snapshot goes on after a choice of isolation, and after an error in a savepoint', async () => {
  const { branch } = await snapshot()
  const { sql } = branch.session
  await commitOne()
  for (const level of ['read committed', 'serializable']) await sql.query(`set transaction isolation level ${level}`)
  await sql.query('savepoint s')
  await expect(sql.query('select 1 / 0')).rejects.toThrow('division by zero')
  await sql.query('rollback to s')
  expect(await centsIn(branch)).toBe(100)
})

let schemas = 0

/**
 * Creates tables in a new schema, takes a snapshot, and then runs a migration. Each table and view has 10 cents in the
 * snapshot.
 */
async function afterMigration(migration: string): Promise<Branch['session']['sql'] & { refusal(): Promise<unknown> }> {
  const schema = `shape${++schemas}`
  await admin.query(`create schema ${schema}; set local search_path = ${schema};
    create table entry as select 1 as id, 10 as cents; create table spare as select 3 as id, 10 as cents;
    create view plain as table entry; create materialized view stored as table entry;
    create table parted (id int, cents int) partition by list (id); create table part1 partition of parted for values in (1);
    create table part2 partition of parted for values in (2); create table others partition of parted default; insert into parted values (1, 4), (2, 6);
    create table mixed (like entry) partition by list (id); create table rest partition of mixed default; insert into mixed table entry;
    create table base (cents int); create table heir () inherits (base); insert into heir values (10);
    grant usage on schema ${schema} to clerk; grant select on all tables in schema ${schema} to clerk;
    alter default privileges in schema ${schema} grant select on tables to clerk`)
  const { branch, steps } = await joined()
  await steps.close(longMs)
  await steps.pin()
  await steps.reopen()
  const { sql } = branch.session
  await sql.query(`set local search_path = ${schema}`)
  await admin.query(`set local search_path = ${schema}; ${migration}`)
  return { query: sql.query.bind(sql), refusal: async () => await steps.findRefusal?.() }
}

test.each([
  ['truncate entry', 'plain', 'entry was truncated or rewritten'],
  ['alter table entry alter cents type bigint', 'entry', 'entry was truncated or rewritten'],
  ['refresh materialized view stored', 'stored', 'stored was refreshed'],
  ['truncate part1', 'parted', 'part1 was truncated'],
  ['alter table parted detach partition part1', 'parted', 'parted lost a partition'],
  ['drop table part1; create table part1 partition of parted for values in (1)', 'parted', 'parted lost a partition'],
  ['drop table part1; create table part1 partition of parted for values in (1)', 'part1', 'part1 was created'],
  ['alter table parted attach partition spare for values in (3)', 'parted', 'spare was attached'],
  ['delete from rest; create table own partition of mixed for values in (1)', 'mixed where id = 1', 'own was created'],
  ['truncate rest; create table own partition of mixed for values in (1)', 'mixed where id = 1', 'own was created'],
  ['alter table heir no inherit base', 'base', 'base lost a partition'],
  ['drop table spare; create table spare as table entry', 'spare', 'spare was created or replaced'],
  ['alter table entry rename to old; alter table spare rename to entry', 'entry', 'spare was renamed'],
  ['create or replace view plain as table spare', 'plain', 'plain got another definition'],
  ['alter table spare drop cents, add cents int', 'spare', 'spare had a column renamed or dropped'],
])('a snapshot refuses a table that has changed its shape: %s, then a read of %s', async (migration, table, change) => {
  const sql = await afterMigration(
    migration.replace(/^(?=.* type )/, 'drop view plain; drop materialized view stored; '),
  )
  await expect(sql.query(`select sum(cents) from ${table}`)).rejects.toThrow(
    new RegExp(`${change}.*Run the report again`),
  )
})

test.each([
  ['truncate spare; refresh materialized view stored; alter table parted detach partition part1', 'plain'],
  ['create index on entry (id); alter table entry add note text, alter id set not null; analyze entry', 'entry'],
  ['create table part3 partition of parted for values in (3)', 'parted'],
  ['alter table parted attach partition spare for values in (3)', 'spare'],
  ['truncate part2; update part1 set cents = 0', '(select cents + 6 as cents from parted where id = 1) as pruned'],
  ['commit; begin; alter table SCHEMA.parted detach partition SCHEMA.part1; rollback', 'parted'],
])('a snapshot is not disturbed by %s, when it reads %s', async (migration, table) => {
  const sql = await afterMigration(migration.replaceAll('SCHEMA', `shape${schemas + 1}`))
  expect((await sql.query(`select sum(cents)::int from ${table}`)).rows).toEqual([{ sum: 10 }])
  expect(await sql.refusal()).toBeUndefined()
})

test('a table is checked again after a savepoint has released its lock', async () => {
  const sql = await afterMigration('')
  for (const text of ['savepoint s', 'table entry', 'rollback to s']) await sql.query(text)
  await admin.query(`truncate shape${schemas}.entry`)
  await expect(sql.query('table entry')).rejects.toThrow('entry was truncated')
})

test('a changed table ends the snapshot even if the error is caught and its savepoint is rolled back', async () => {
  const sql = await afterMigration('truncate entry')
  for (const text of ['savepoint s', 'table entry', 'select 1 / 0', 'rollback to s'])
    await sql.query(text).catch(() => undefined)
  expect(await sql.refusal()).toMatchObject({ message: expect.stringContaining('entry was truncated') })
})

test('a trigger without the gate refuses snapshots until its owner replaces it', async () => {
  const refused = {
    reason: { retryable: false, message: expect.stringContaining('postgres schema --from 3 --role clerk') },
  }
  await admin.query(`create or replace function verdict.check_floor() returns trigger language plpgsql as
    $$ begin perform current_query(); return null; end $$`)
  await expect(joined()).rejects.toMatchObject(refused)
  await (await testDb.start()).stop()
  await joined()
  await admin.query('alter table verdict.branch disable trigger check_floor')
  await expect(joined()).rejects.toMatchObject(refused)
  await admin.query('alter table verdict.branch enable always trigger check_floor')
})

const pgBouncer = pgBouncerProgram()

test.skipIf(pgBouncer === undefined)(
  pgBouncer ? 'the gate closes and times out through PgBouncer' : noPgBouncer,
  async () => {
    if (pgBouncer === undefined) return
    await using proxy = await startPgBouncer(pgBouncer, { server: testDb.server.url, mode: 'session', settings: {} })
    const proxied = await testDb.start({ connectionString: proxy.url, proxy: 'session', capacity: 4 })
    const { branch } = await snapshot(proxied)
    const { steps } = await joined(proxied)
    await steps.close(250)
    expect(await commitOne(proxied)).toEqual({ kind: 'committed' })
    await expect(steps.pin().then(() => steps.reopen())).rejects.toThrow()
    expect(await centsIn(branch)).toBe(100)
    await proxied.stop()
  },
)
