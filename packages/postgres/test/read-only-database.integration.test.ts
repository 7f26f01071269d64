import pg from 'pg'
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test } from 'vitest'
import { postgres } from '../src/index.ts'
import { debit, makeNote, opened, payments, TestDatabase } from './test-database.ts'

const setting = 'default_transaction_read_only'
const refused = { kind: 'refused', reason: { retryable: true, message: expect.stringContaining(setting) } }

let testDb: TestDatabase
let admin: pg.Client

beforeAll(async () => {
  testDb = await TestDatabase.make()
  await testDb.sql(
    `create function charge() returns void language sql as $$ update account set cents = 0 where id = 'a9' $$`,
  )
  admin = new pg.Client({ connectionString: testDb.server.url, options: `-c ${setting}=off` })
  await admin.connect()
})
afterEach(() => admin.query('alter database postgres reset all; alter role postgres reset all'))
afterAll(async () => {
  await admin.end()
  await testDb[Symbol.asyncDispose]()
})

const commitNote = () => ({ ...makeNote(), rowAlways: true })

async function startOn(config: pg.PoolConfig, hook?: string) {
  const pool = new pg.Pool({ connectionString: testDb.server.url, ...config })
  if (hook) pool.on('connect', (client) => void client.query(hook))
  const resource = postgres({ pool })
  onTestFinished(async () => void (await Promise.all([resource.stop(), pool.end()])))
  await resource.start({ participant: payments })
  return resource
}

test.each([
  ['an option of the pool', '', { options: `-c ${setting}=on` }, undefined, true],
  ['a hook of the pool', '', {}, `set ${setting} = on`, true],
  ['the role, against the database', 'yes no', {}, undefined, false],
  ['the role, which the database does not override', 'off true', {}, undefined, true],
  ['an option of the pool, against the database', 'on off', { options: `-c ${setting}=off` }, undefined, false],
  ['a hook of the pool, against the role', 'on on', {}, `set ${setting} = off`, false],
])('%s decides whether a branch may write', async (_, values, config, hook, isReadOnly) => {
  const resource = await startOn(config, hook)
  const branch = await testDb.debited(resource, 'a1')
  const [ofDatabase, ofRole] = values.split(' ')
  if (values)
    await admin.query(
      `alter database postgres set ${setting} = '${ofDatabase}'; alter role postgres set ${setting} = '${ofRole}'`,
    )
  expect(await branch.commit(commitNote())).toMatchObject(isReadOnly ? refused : { kind: 'committed' })
})

test.each([
  ['a role that was read-only at the start', 'role', 'before', ['begin read write'], true],
  ['that role, by SET TRANSACTION', 'role', 'before', ['begin', 'set transaction read write'], true],
  ['that role, unless it is left out', 'role', 'before', ['begin'], false],
  ['a role that becomes read-only later', 'role', 'after', ['begin read write'], false],
  ['a read-only database', 'database', 'before', ['begin read write'], false],
])('READ WRITE overrides only the default of a role or pool: %s', async (_, scope, when, begin, writes) => {
  const makeReadOnly = () => admin.query(`alter ${scope} postgres set ${setting} = on`)
  if (when === 'before') await makeReadOnly()
  const resource = postgres({ connectionString: testDb.server.url, db: (pool) => pool })
  onTestFinished(() => resource.stop())
  await resource.start({ participant: payments })
  if (when === 'after') await makeReadOnly()
  const branch = await resource.open({ lockTimeoutMs: 1_000 })
  const client = await branch.session.db.connect()
  for (const text of [...begin, `update account set cents = 0 where id = 'a5'`, 'commit']) await client.query(text)
  client.release()
  expect(await branch.commit(commitNote())).toMatchObject(writes ? { kind: 'committed' } : refused)
})

test('a read-only database refuses a write that a function hides, and closes the sessions of branches', async () => {
  const resource = await startOn({})
  const [branch, other] = [await opened(resource), await opened(resource)]
  const { rows } = await other.session.sql.query<{ pid: number }>('select pg_backend_pid() as pid')
  await other.rollback()
  await branch.session.sql.query('select charge()')
  await admin.query(`alter database postgres set ${setting} = on`)
  expect(await branch.commit(commitNote())).toMatchObject(refused)
  expect(await testDb.cents('a9')).toBe(100)
  await expect.poll(() => testDb.sql(`select from pg_stat_activity where pid = ${rows[0]?.pid}`)).toEqual([])
})

test('a branch that only reads may have a row in a read-only database', async () => {
  const resource = await startOn({ options: `-c ${setting}=on` })
  const [lone, logged, note] = [await opened(resource), await opened(resource), makeNote()]
  for (const { session } of [lone, logged]) await session.sql.query('select from account')
  expect(await lone.commit(commitNote())).toEqual({ kind: 'committed' })
  expect(await logged.prepare({ ...note, serializable: true })).toMatchObject({ kind: 'prepared' })
  expect(await resource.finish(note, 'committed')).toBe('done')
})

test('a read-only database finishes prepared branches, and refuses changes to deferred calls', async () => {
  const { resource, facts } = await testDb.startWithFacts()
  const [one, other] = [await testDb.prepared(resource, 'a2'), await testDb.prepared(resource, 'a3')]
  await admin.query(`alter database postgres set ${setting} = on`)
  expect([await resource.finish(one, 'committed'), await resource.finish(other, 'aborted')]).toEqual(['done', 'done'])
  expect([await testDb.cents('a2'), await testDb.cents('a3')]).toEqual([99, 100])
  await expect(facts.calls?.bulk?.discard([], { code: 'x', message: 'x', retryable: false })).rejects.toThrow(setting)
})

test('a reload of the configuration makes open sessions read-only', async () => {
  const resource = await startOn({})
  const branch = await opened(resource)
  await debit(branch, 'a4')
  await admin.query(`alter system set ${setting} = on`)
  await admin.query('select pg_reload_conf()')
  await expect.poll(() => testDb.sql(`show ${setting}`)).toEqual([{ [setting]: 'on' }])
  expect(await branch.prepare(makeNote())).toMatchObject(refused)
})

test('a URL with several hosts is refused with the reason', async () => {
  for (const hosts of ['127.0.0.1:1,127.0.0.1:2', '127.0.0.1,127.0.0.1'])
    await expect(testDb.start({ connectionString: `postgres://u:a,b@${hosts}/shop` })).rejects.toThrow('several hosts')
  await testDb.start({ connectionString: testDb.server.url.replace('postgres@', 'postgres:a,b@') })
})
