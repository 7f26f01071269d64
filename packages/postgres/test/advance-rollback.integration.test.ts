import type { Resource } from '@verdict/participant'
import { participantName } from '@verdict/protocol'
import pg from 'pg'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { pgBouncerProgram, startPgBouncer } from '../../../infra/servers/pgbouncer.ts'
import { comesTrue, until } from '../../../infra/servers/until.ts'
import { optionalConnections, SessionPools } from '../../sql/src/connection/session-pools.ts'
import { Connection } from '../src/connection/connection.ts'
import { isTransient, reasonOf } from '../src/connection/error-reason.ts'
import type { PostgresSession } from '../src/index.ts'
import { within } from '../src/serializable/advance-rollback.ts'
import { makeAnchor, maxHoldMs, newAnchorKey, rollBackWhenFree } from '../src/serializable/statements.ts'
import { debit, makeNote, TestDatabase } from './test-database.ts'
import { Wire } from './wire.ts'

type Instance = Resource<PostgresSession>

let testDb: TestDatabase
let services = 0
let accounts = 0

beforeAll(async () => {
  testDb = await TestDatabase.make({ settings: { enable_seqscan: 'off' } })
})
afterAll(() => testDb[Symbol.asyncDispose]())

const newService = () => participantName(`service-${++services}`)
const serialNote = () => ({ ...makeNote(), serializable: true as const })
const anchorsOf = async (service: string) =>
  (await testDb.gids()).filter((gid) => gid.startsWith(`verdict-anchor_${service}_`))
const hasNoAnchor = (service: string) => async () => (await anchorsOf(service)).length === 0
const sessionsOf = (service: string) => `from pg_stat_activity where application_name = 'verdict-anchor_${service}'`
const countSessions = async (service: string) => (await testDb.sql(`select ${sessionsOf(service)}`)).length

async function writer(resource: Instance) {
  const branch = await resource.open({ lockTimeoutMs: 5_000, serializable: 'shared' })
  await debit(branch, `a${++accounts}`)
  return branch
}

async function prepared(resource: Instance) {
  const note = serialNote()
  expect(await (await writer(resource)).prepare(note)).toMatchObject({ kind: 'prepared' })
  return note
}

async function commitByHand(service: string): Promise<void> {
  for (const gid of await testDb.gids())
    if (gid.startsWith(`verdict_${service}_`)) await testDb.sql(`commit prepared '${gid}'`)
}

/** Cuts an instance off with a prepared branch, as a kill does. */
async function expectEndAfterKill(url: string, options: object = {}): Promise<void> {
  const service = newService()
  const wire = await Wire.to(Number(new URL(url).port))
  await prepared(await testDb.start({ ...options, connectionString: wire.url }, service))
  await wire[Symbol.asyncDispose]()
  expect(await comesTrue(hasNoAnchor(service), 700)).toBe(false)
  await commitByHand(service)
  await until(hasNoAnchor(service), 2_000)
  await until(async () => (await countSessions(service)) === 0)
}

test('R40: the server ends the anchor of a killed instance, but only after its prepared branch has ended', () =>
  expectEndAfterKill(testDb.server.url))

test.for(['statement_timeout', 'transaction_timeout', 'client_connection_check_interval'])(
  'the rollback of a killed instance survives %s',
  async (name, { skip }) => {
    if ((await testDb.sql(`select from pg_settings where name = '${name}'`)).length === 0) skip()
    await testDb.start() // creates the tables without the limit
    await testDb.sql(`alter database postgres set ${name} = 500`)
    onTestFinished(async () => void (await testDb.sql('alter database postgres reset all')))
    await expectEndAfterKill(testDb.server.url)
  },
)

test('the rollback of a killed instance passes PgBouncer in session mode', async ({ skip }) => {
  const program = pgBouncerProgram() ?? skip()
  await using pooler = await startPgBouncer(program, { server: testDb.server.url, mode: 'session' })
  await expectEndAfterKill(pooler.url, { proxy: 'session', capacity: 4 })
})

test('the server ends the anchor of a frozen instance, which can commit afterwards', async () => {
  const service = newService()
  const resource = await testDb.start({}, service)
  await resource.finish(await prepared(resource), 'committed')
  const client = new pg.Client(testDb.server.url)
  await client.connect()
  onTestFinished(() => client.end())
  const looking = client.query(`select pg_sleep(${maxHoldMs / 1000 + 0.5}); select gid from pg_prepared_xacts`)
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, maxHoldMs + 700)
  expect(await looking).toMatchObject([{}, { rows: [] }])
  await resource.finish(await prepared(resource), 'committed')
})

test('a rollback without a holder waits for an anchor that is still being prepared', async () => {
  await testDb.start()
  const [key, service] = [newAnchorKey(), newService()]
  const gid = `verdict-anchor_${service}_${key}_0`
  const client = new pg.Client(testDb.server.url)
  await client.connect()
  onTestFinished(() => client.end())
  const rollingBack = (async () => {
    for (const command of rollBackWhenFree(key, gid)) await client.query(command)
  })()
  await testDb.sql(['select pg_sleep(0.2)', 'commit', ...makeAnchor(key, gid)].join(';'))
  await rollingBack
  expect(await anchorsOf(service)).toEqual([])
})

test('a stall of the process does not use up the time for finding sessions', async () => {
  const found = within(
    1_000,
    testDb.sql('select 1').then(() => testDb.sql('select 2 as n')),
  )
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_100)
  expect(await found).toEqual([{ n: 2 }])
})

test('a branch that is delayed by 2 seconds before it joins its anchor still commits', async () => {
  const resource = await testDb.start({}, newService())
  await resource.finish(await prepared(resource), 'committed')
  const branch = await writer(resource)
  // The branch joins after its journal row. Its rollback removes the trigger.
  await branch.session.sql.query(
    `create function slow() returns trigger language plpgsql as 'begin perform pg_sleep(2); return null; end'`,
  )
  await branch.session.sql.query('create trigger slow before insert on verdict.branch execute function slow()')
  const note = serialNote()
  expect(await branch.prepare(note)).toMatchObject({ kind: 'prepared' })
  await resource.finish(note, 'discarded')
})

test('a waiting rollback lets branches join, and keeps no snapshot', async () => {
  const service = newService()
  const resource = await testDb.start({}, service)
  const note = await prepared(resource)
  const key = (await anchorsOf(service))[0]?.split('_')[2]
  await until(async () => (await testDb.sql(`select ${sessionsOf(service)} and query like '%unlock_all%'`)).length > 0)
  expect(
    await comesTrue(async () => (await testDb.sql('select from pg_locks where not granted')).length > 0, 200),
  ).toBe(false)
  await testDb.sql('create table indexed (id int)')
  await testDb.sql('create index concurrently on indexed (id)', `${testDb.server.url}?statement_timeout=3000`)
  expect(await testDb.sql(`select where pg_try_advisory_xact_lock_shared(${key})`)).toHaveLength(1)
  await resource.finish(note, 'committed')
})

test('R40: a rollback whose wait is cancelled does not run, and the sweep takes over', async () => {
  const service = newService()
  const resource = await testDb.start({}, service)
  const note = await prepared(resource)
  const cancel = `select pg_cancel_backend(pid) ${sessionsOf(service)} and wait_event = 'PgSleep'`
  await until(async () => (await testDb.sql(cancel)).length > 0)
  expect(await comesTrue(hasNoAnchor(service), 700)).toBe(false)
  await resource.finish(note, 'committed')
  await until(hasNoAnchor(service))
})

test('the waiting sessions are limited, and the sweep removes the other anchors', async () => {
  const service = newService()
  const resource = await testDb.start({ idleSessionMs: 500 }, service)
  const notes = []
  // A new session gets a new anchor, so each of these branches has its own.
  const open = []
  for (let count = 0; count < optionalConnections + 2; count += 1) {
    notes.push(await prepared(resource))
    open.push(await writer(resource))
  }
  await Promise.all(open.map((branch) => branch.rollback()))
  expect((await anchorsOf(service)).length).toBeGreaterThan(optionalConnections)
  expect(await countSessions(service)).toBeLessThanOrEqual(optionalConnections)
  for (const note of notes) await resource.finish(note, 'committed')
  await until(hasNoAnchor(service))
  await until(async () => (await countSessions(service)) === 0)
})

test('the sessions of rollbacks make way, so that a pooler needs no larger pool', async () => {
  const open = async () => ({
    lost: false,
    idle: true,
    isLast: async () => false,
    destroy: vi.fn(),
    end: async () => {},
  })
  const connector = { open, isOutOfConnections: () => false }
  const errors = { reasonOf, isTransient }
  const sessions = new SessionPools({
    resource: 'postgres',
    branches: connector,
    phaseTwo: connector,
    capacity: 4,
    idleMs: 1_000,
    errors,
  })
  onTestFinished(() => sessions.stop())
  const optional = await sessions.leaseOptional(optionalConnections)
  const countClosed = () => optional.filter(({ destroy }) => destroy.mock.calls.length > 0).length
  for (let count = 0; count < 4; count += 1) await sessions.lease()
  expect(countClosed()).toBe(0)
  await Promise.all([0, 1].map(() => sessions.runPhaseTwo(async () => undefined)))
  expect(countClosed()).toBe(optionalConnections)
  for (const connection of optional) sessions.releaseOptional(connection)
  expect(await sessions.leaseOptional(optionalConnections)).toEqual([])
})

test('a role with few connections gets no sessions for rollbacks', async () => {
  const service = newService()
  await testDb.sql('create role limited login superuser connection limit 10')
  const connectionString = testDb.server.url.replace('postgres@', 'limited@')
  const resource = await testDb.start({ connectionString }, service)
  const note = await prepared(resource)
  expect(await countSessions(service)).toBe(0)
  await resource.finish(note, 'committed')
  await until(hasNoAnchor(service))
})

test('the rollback of a running instance succeeds, and a stopped instance leaves no session', async () => {
  const service = newService()
  const batch = vi.spyOn(Connection.prototype, 'batch')
  onTestFinished(() => batch.mockRestore())
  const resource = await testDb.start({}, service)
  await resource.finish(await prepared(resource), 'committed')
  await until(hasNoAnchor(service))
  await expect(batch.mock.results[0]?.value).resolves.toBeUndefined()
  await resource.finish(await prepared(resource), 'committed')
  await resource.stop()
  expect(await anchorsOf(service)).toEqual([])
  await until(async () => (await countSessions(service)) === 0, 1_000)
})
