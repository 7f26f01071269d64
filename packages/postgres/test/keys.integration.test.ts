import { randomBytes } from 'node:crypto'
import type { NewKey, OpenBranch, Resource } from '@verdict/participant'
import { encodePayload } from '@verdict/protocol'
import { callKey } from '@verdict/protocol/internal'
import pg from 'pg'
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { pgBouncerProgram, startPgBouncer } from '../../../infra/servers/pgbouncer.ts'
import { until } from '../../../infra/servers/until.ts'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { poolOf } from '../src/branch/branch-pool.ts'
import type { BranchSession } from '../src/branch/session.ts'
import { type PostgresSession, schemaSql } from '../src/index.ts'
import { confirmKey } from '../src/keys/claim.ts'
import { KeyTable } from '../src/keys/key-table.ts'
import { debit, makeNote, opened, TestDatabase } from './test-database.ts'
import { Wire } from './wire.ts'

const program = pgBouncerProgram()
let testDb: TestDatabase
let resource: Resource<PostgresSession>

beforeAll(async () => {
  testDb = await TestDatabase.make()
  resource = await testDb.start()
})
afterEach(() => vi.restoreAllMocks())
afterAll(() => testDb[Symbol.asyncDispose]())

const hex = (): string => randomBytes(32).toString('hex')
const value = encodePayload('order '.repeat(50), 'a value')
const newKey = (keepMs = 600_000): NewKey => ({ hash: hex(), fingerprint: hex(), value, keepMs })
const noteOf = (key: NewKey) => ({ ...makeNote(), idempotencyKey: key, rowAlways: false })
const taken = { kind: 'refused', reason: { code: 'idempotency-key-taken' } }

async function claimed(key: NewKey, on = resource): Promise<OpenBranch<PostgresSession>> {
  const branch = await opened(on)
  expect(await branch.claimKey?.(key.hash)).toEqual({ kind: 'claimed' })
  return branch
}

async function store(key: NewKey, on = resource): Promise<void> {
  expect(await (await claimed(key, on)).commit(noteOf(key))).toEqual({ kind: 'committed' })
}

async function stateOf(key: NewKey, on = resource): Promise<string | undefined> {
  const branch = await opened(on)
  try {
    return (await branch.claimKey?.(key.hash))?.kind
  } finally {
    await branch.rollback()
  }
}

async function newDatabase(name: string): Promise<string> {
  await testDb.sql(`create database ${name}`)
  return testDb.server.url.replace(/postgres$/, name)
}

function startWith(setting: string): Promise<Resource<PostgresSession>> {
  return testDb.start({ connectionString: `${testDb.server.url}?options=${encodeURIComponent(`-c ${setting}`)}` })
}

test('a claim takes one round trip, and the key is stored without another', async () => {
  await using wire = await Wire.to(testDb.server.port)
  const wired = await testDb.start({ connectionString: wire.url })
  await stateOf(newKey(), wired)
  const note = noteOf(newKey())
  const before = wire.turns
  expect(await (await claimed(note.idempotencyKey, wired)).commit(note)).toEqual({ kind: 'committed' })
  expect(wire.turns - before).toBe(2)
  const repeat = await opened(resource)
  const { hash, fingerprint } = note.idempotencyKey
  expect(await repeat.claimKey?.(hash)).toEqual({ kind: 'stored', id: note.id, fingerprint, value })
  expect(await stateOf(note.idempotencyKey)).toBe('stored')
  await repeat.rollback()
})

test('K1: a prepared or committed key refuses a branch that has no claim', async () => {
  const note = noteOf(newKey())
  expect(await (await claimed(note.idempotencyKey)).prepare(note)).toEqual({ kind: 'prepared' })
  expect(await (await testDb.debited(resource, 'a1')).commit(noteOf(note.idempotencyKey))).toMatchObject(taken)
  await resource.finish(note, 'committed')
  expect(await (await testDb.debited(resource, 'a1')).prepare(noteOf(note.idempotencyKey))).toMatchObject(taken)
  expect(await testDb.cents('a1')).toBe(100)
})

test.each(['without', 'with'])('K1: a branch %s deferred calls commits only together with its key', async (way) => {
  const url = await newDatabase(`discards_${way}`)
  const own = await testDb.start({ connectionString: url })
  const base = noteOf(newKey())
  const calls = way === 'with' ? [{ key: callKey(base.id, 1), operation: 'publish', input: value }] : []
  const note = { ...base, calls }
  const branch = await claimed(note.idempotencyKey, own)
  await testDb.sql(
    `create function skip() returns trigger language plpgsql as 'begin return null; end';
    create trigger skip before insert on verdict.idempotency_key for each row execute function skip()`,
    url,
  )
  expect(await branch.commit(note)).toMatchObject({ reason: { message: expect.stringContaining('discards rows') } })
  await testDb.sql('drop function skip cascade', url)
  expect(await (await claimed(note.idempotencyKey, own)).commit(note)).toEqual({ kind: 'committed' })
  expect(await stateOf(note.idempotencyKey, own)).toBe('stored')
  expect(await testDb.sql('select from verdict.call', url)).toHaveLength(calls.length)
})

test.each(['lock table verdict.idempotency_key in share mode', 'reindex index verdict.idempotency_key_pkey'])(
  'a key does not count as taken because of %s',
  async (statement) => {
    const key = newKey()
    const branch = await claimed(key)
    await using stack = new AsyncDisposableStack()
    const other = stack.adopt(new pg.Client(testDb.server.url), (client) => client.end())
    await other.connect()
    await other.query(`begin; ${statement}`)
    expect(await branch.commit(noteOf(key))).toEqual({ kind: 'busy' })
  },
)

test('R13: a key is replayed only once the synchronous standby has it', async () => {
  const [key, lost] = [newKey(), newKey()]
  for (const one of [key, lost]) await store(one)
  const hasRows = (count: number, from: string): Promise<true> =>
    until(async () => (await testDb.sql(`select ${from}`)).length === count)
  const setStandby = async (name: string): Promise<void> => {
    await testDb.sql(`alter system set synchronous_standby_names = '${name}'`)
    await testDb.sql('select pg_reload_conf()')
    await hasRows(1, `where current_setting('synchronous_standby_names') = '${name}'`)
  }
  onTestFinished(() => setStandby(''))
  await setStandby('absent')
  await testDb.sql('checkpoint') // commits wait only after the checkpointer has read the setting
  const waiters = "from pg_stat_activity where wait_event = 'SyncRep'"
  const cancelled = [stateOf(key), stateOf(key)]
  await hasRows(2, waiters)

  // This key vanishes while its repeat waits for a session, as it would in a failover.
  const confirm = vi.spyOn(KeyTable.prototype, 'confirm')
  const queued = stateOf(lost)
  await until(async () => confirm.mock.calls.length > 0) // the repeat has read its key
  await testDb.sql(`set synchronous_commit = local; delete from verdict.idempotency_key where hash = '\\x${lost.hash}'`)
  await testDb.sql(`select pg_cancel_backend(pid) ${waiters}`)
  expect(await Promise.all([...cancelled, queued])).toEqual(['busy', 'busy', 'busy'])

  const confirmed = stateOf(key)
  await hasRows(1, waiters)
  await setStandby('')
  expect(await confirmed).toBe('stored')
})

// The pool of sessions checks this too, which hides a fault in `confirmKey` from the test above.
test('R13: confirmKey does not return a key after a cancelled wait for the standby', async () => {
  const rows = [{ id: 'any', fingerprint: null, value: '', replicated: true }]
  const confirm = (unconfirmed: boolean) => confirmKey({ query: async () => ({ rows }), unconfirmed } as never, 'ab')
  expect([await confirm(false), await confirm(true)]).toMatchObject([{ kind: 'stored' }, { kind: 'busy' }])
})

test('K2: a key is busy until its branch is rolled back', async () => {
  const key = newKey()
  const branch = await claimed(key)
  expect(await stateOf(key)).toBe('busy')
  await branch.rollback()
  expect(await stateOf(key)).toBe('claimed')
})

test('K2: a prepared branch keeps its claim across a crash of the server', async () => {
  const note = noteOf(newKey())
  expect(await (await claimed(note.idempotencyKey)).prepare(note)).toEqual({ kind: 'prepared' })
  await testDb.server.restart()
  resource = await testDb.start()
  expect(await stateOf(note.idempotencyKey)).toBe('busy')
  await testDb.sql(`set lock_timeout = '1s'; ${schemaSql({ from: 3 })}`)
  await resource.finish(note, 'aborted')
  expect(await stateOf(note.idempotencyKey)).toBe('claimed')
})

test('K2: a claim outlasts the advisory locks, the resets and the role of a client', async () => {
  await testDb.sql('create role tenant')
  const note = noteOf(newKey())
  const branch = await claimed(note.idempotencyKey)
  const client = await poolOf(branch.session.sql as BranchSession).connect()
  const locks = ['select pg_advisory_unlock_all()', 'select pg_advisory_lock(7)']
  for (const text of ["set app.tenant = '1'", 'reset all', 'discard all', ...locks, 'set role tenant']) {
    await client.query(text)
    expect(await stateOf(note.idempotencyKey), text).toBe('busy')
  }
  client.release()
  expect(await branch.prepare(note)).toEqual({ kind: 'prepared' })
  await resource.finish(note, 'committed')
  expect(await stateOf(note.idempotencyKey)).toBe('stored')
})

test('K2: a SERIALIZABLE session sees a key that is committed just before it gets the lock', async () => {
  const serializable = await startWith('default_transaction_isolation=serializable')
  const key = newKey()
  const holder = await claimed(key)
  await holder.session.sql.query('lock table verdict.idempotency_key')
  const repeat = await serializable.open({ lockTimeoutMs: 10_000 })
  const claim = repeat.claimKey?.(key.hash)
  await until(async () => (await testDb.sql('select from pg_locks where not granted')).length > 0) // the claim waits
  await holder.commit(noteOf(key))
  expect(await claim).toMatchObject({ kind: 'stored' })
  await repeat.rollback()
})

test('branches can choose SERIALIZABLE after their claims, and their keys do not conflict', async () => {
  const notes = [1, 2, 3].map(() => noteOf(newKey()))
  const runs = await Promise.all(notes.map(async (note) => ({ note, branch: await claimed(note.idempotencyKey) })))
  for (const { branch } of runs) {
    await branch.session.sql.query('set transaction isolation level serializable')
    await branch.session.sql.query('select count(*) from account')
  }
  for (const { branch, note } of runs) expect(await branch.prepare(note)).toEqual({ kind: 'prepared' })
  for (const note of notes) await resource.finish(note, 'committed')
})

test('the server keeps its limit on a silent holder after a statement has failed', async () => {
  const key = newKey()
  const branch = await resource.open({ lockTimeoutMs: 300, budgetMs: 1 })
  await branch.claimKey?.(key.hash)
  const { connection } = branch.session.sql as BranchSession
  const names = ['idle_in_transaction_session_timeout', 'tcp_user_timeout']
  const limits = await connection.show(names)
  // A failed transaction refuses SHOW, and has the same settings as after a rollback.
  await connection.command('rollback')
  expect(await connection.show(['idle_session_timeout', ...names])).toEqual([limits[0], ...limits])
  await branch.rollback()
  expect(await connection.show(['idle_session_timeout'])).toEqual(['0'])
})

test('a branch that ends before its claim is sent takes no lock', async () => {
  const key = newKey()
  const branch = await opened(resource)
  await Promise.all([expect(branch.claimKey?.(key.hash)).rejects.toThrow('idempotency key'), branch.rollback()])
  expect(await testDb.sql("select from pg_locks where locktype = 'advisory'")).toEqual([])
})

test.skipIf(program === undefined)('a claim behind PgBouncer ends with its branch or its connection', async () => {
  await using bouncer = await startPgBouncer(program ?? expect.unreachable(), {
    server: testDb.server.url,
    mode: 'session',
  })
  const proxied = await testDb.start({ connectionString: bouncer.url, proxy: 'session', capacity: 4 })
  const note = noteOf(newKey())
  await (await claimed(note.idempotencyKey, proxied)).rollback()
  expect(await stateOf(note.idempotencyKey)).toBe('claimed')
  expect(await (await claimed(note.idempotencyKey, proxied)).prepare(note)).toEqual({ kind: 'prepared' })
  expect(await stateOf(note.idempotencyKey, proxied)).toBe('busy')
  await proxied.finish(note, 'aborted')
  await claimed(note.idempotencyKey, proxied)
  await proxied.stop()
  await until(async () => (await stateOf(note.idempotencyKey)) === 'claimed') // the key is free
})

test('a pool that is read-only by default stores keys, but a read-only database does not', async () => {
  const refusal = { reason: { message: expect.stringContaining('default_transaction_read_only') } }
  const reader = await startWith('default_transaction_read_only=on')
  await store(newKey(), reader)
  const key = newKey()
  const writer = await claimed(key, reader)
  await debit(writer, 'a2')
  expect(await writer.commit(noteOf(key))).toMatchObject(refusal)
  const own = await testDb.start({ connectionString: await newDatabase('moved') })
  await testDb.sql('alter database moved set default_transaction_read_only = on')
  expect(await (await claimed(key, own)).commit(noteOf(key))).toMatchObject(refusal)
})

test('K7: the clean-up deletes only expired keys, in batches, and skips locked ones', async () => {
  const [kept, locked] = [newKey(), newKey(0)]
  for (const key of [kept, locked, newKey(0), newKey(0), newKey(0)]) await store(key)
  await using stack = new AsyncDisposableStack()
  const other = stack.adopt(new pg.Client(testDb.server.url), (client) => client.end())
  await other.connect()
  await other.query(`begin; select from verdict.idempotency_key where hash = '\\x${locked.hash}' for update`)
  for (const count of [2, 1, 0]) expect(await resource.deleteExpiredKeys?.(2)).toBe(count)
  expect([await stateOf(kept), await stateOf(locked)]).toEqual(['stored', 'stored'])
})

test('instances create the table at their first claims, beside a prepared branch, and warn of a publication', async () => {
  using warn = collectWarnings()
  const connectionString = await newDatabase('published')
  const start = (): Promise<Resource<PostgresSession>> => testDb.start({ connectionString })
  const instances = await Promise.all([start(), start(), start()])
  await testDb.sql('create publication everything for all tables', connectionString)
  const note = { ...makeNote(), serializable: true } as const
  expect(await (await opened(instances[0])).prepare(note)).toMatchObject({ kind: 'prepared' })
  expect(await instances[0].deleteExpiredKeys?.(9)).toBe(0)
  expect(await testDb.sql("select from pg_class where relname = 'idempotency_key'", connectionString)).toEqual([])
  await Promise.all(instances.map((instance) => store(newKey(0), instance)))
  expect(warn).toHaveBeenCalledWith(expect.stringContaining('everything'), { code: 'VERDICT_TABLE_PUBLISHED' })
  expect(await instances[0].deleteExpiredKeys?.(9)).toBe(3)
})

test('a table that was dropped is created again, with a warning', async () => {
  using warn = collectWarnings()
  await store(newKey())
  await testDb.sql('drop table verdict.idempotency_key')
  const note = noteOf(newKey())
  expect(await (await claimed(note.idempotencyKey)).prepare(note)).toEqual({ kind: 'prepared' })
  await resource.finish(note, 'committed')
  expect(warn).toHaveBeenCalledWith(expect.stringContaining('idempotency_key'), { code: 'VERDICT_TABLES_LOST' })
})

test('a role that may not create or use the table gets the command, and needs no restart', async () => {
  const url = await newDatabase('strict')
  await testDb.sql(`create role clerk login; ${schemaSql({ role: 'clerk' })} drop table verdict.idempotency_key`, url)
  const clerk = await testDb.start({ connectionString: url.replace('postgres@', 'clerk@') })
  for (const options of [{ from: 3 }, { from: 3, role: 'clerk' }]) {
    await expect(stateOf(newKey(), clerk)).rejects.toThrow('verdict postgres schema --from 3 --role clerk')
    await testDb.sql(schemaSql(options), url)
  }
  await store(newKey(0), clerk)
  expect(await clerk.deleteExpiredKeys?.(9)).toBe(1)
})

test('a claim takes no lock if the role has lost its privileges on the table', async () => {
  const url = await newDatabase('revoked')
  await testDb.sql(`create role teller login; ${schemaSql({ role: 'teller' })}`, url)
  const teller = await testDb.start({ connectionString: url.replace('postgres@', 'teller@') })
  await store(newKey(), teller)
  await testDb.sql('revoke all on verdict.idempotency_key from teller', url)
  const branch = await opened(teller)
  onTestFinished(() => branch.rollback())
  await expect(branch.claimKey?.(newKey().hash)).rejects.toThrow('the role teller may not create or use')
  const locks =
    "select from pg_locks join pg_stat_activity using (pid) where locktype = 'advisory' and usename = 'teller'"
  expect(await testDb.sql(locks)).toEqual([])
})
