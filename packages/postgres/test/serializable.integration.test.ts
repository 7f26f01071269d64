import type { OpenBranch, Resource } from '@verdict/participant'
import { type Epoch, groupOf, participantName, type Turn } from '@verdict/protocol'
import pg from 'pg'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { comesTrue, until } from '../../../infra/servers/until.ts'
import { ClientFactory } from '../src/connection/client-factory.ts'
import { Connection } from '../src/connection/connection.ts'
import { type PostgresSession, postgres } from '../src/index.ts'
import { testAnchor } from '../src/serializable/self-test.ts'
import { maxSerialLockWaitMs } from '../src/serializable/statements.ts'
import { debit, makeNote, TestDatabase } from './test-database.ts'
import { Wire } from './wire.ts'

type Instance = Resource<PostgresSession>
type Branch = OpenBranch<PostgresSession>

// Without sequential scans, a branch conflicts only on the rows that it reads.
const makeDatabase = () => TestDatabase.make({ settings: { enable_seqscan: 'off' } })

let testDb: TestDatabase
let services = 0

beforeAll(async () => {
  testDb = await makeDatabase()
})
afterAll(() => testDb[Symbol.asyncDispose]())

const newService = () => participantName(`service-${++services}`)
const open = (resource: Instance, turn: Turn = 'shared') => resource.open({ lockTimeoutMs: 300, serializable: turn })
const serialNote = () => ({ ...makeNote(), serializable: true as const })
const stale = { code: 'not-serializable', retryable: true }
const anchorsOf = async (service: string, db = testDb) =>
  (await db.gids()).filter((gid) => gid.startsWith(`verdict-anchor_${service}_`))

async function reader(resource: Instance, id: string): Promise<Branch> {
  const branch = await open(resource)
  await branch.session.sql.query('select cents from account where id = $1', [id])
  return branch
}

async function writer(resource: Instance, id: string, turn?: Turn): Promise<Branch> {
  const branch = await open(resource, turn)
  await debit(branch, id)
  return branch
}

async function prepared(branch: Branch) {
  const note = serialNote()
  expect(await branch.prepare(note)).toMatchObject({ kind: 'prepared' })
  return note
}

test('R40: no branch prepares a change of what a prepared branch has read, even after its anchor has retired', async () => {
  const service = newService()
  const [one, other] = [await testDb.start({}, service), await testDb.start({}, service)]
  const note = await prepared(await reader(one, 'a1'))
  const [anchor] = await anchorsOf(service)
  expect(await comesTrue(async () => !(await anchorsOf(service)).includes(anchor ?? ''), 700)).toBe(false)
  expect(await (await writer(other, 'a1')).prepare(serialNote())).toMatchObject({ reason: stale })
  await other.finish(await prepared(await writer(other, 'a2')), 'committed')
  await one.finish(note, 'committed')
  await other.finish(await prepared(await writer(other, 'a1')), 'committed')
  await until(async () => (await anchorsOf(service)).length === 0)
})

const ends: Record<string, (branch: Branch) => Promise<unknown>> = {
  prepare: (branch) => branch.prepare(serialNote()),
  commit: (branch) => branch.commit({ ...makeNote(), rowAlways: false }),
  endReadOnly: async (branch) => branch.endReadOnly?.(),
  validate: async (branch) => ({ reason: await branch.validate?.() }),
  async 'validate after a failed statement'(branch) {
    await branch.session.sql.query('select 1 / 0').catch(() => undefined)
    return { reason: await branch.validate?.() }
  },
  async 'validate in a read-only transaction'(branch) {
    await branch.session.sql.query('set transaction read only')
    return { reason: await branch.validate?.() }
  },
}

test.each(Object.entries(ends))('R40: %s refuses a branch only if its read is stale', async (_, end) => {
  const resource = await testDb.start({}, newService())
  const [current, outdated] = [await reader(resource, 'a3'), await reader(resource, 'a4')]
  const note = await prepared(await writer(resource, 'a4'))
  expect(await end(outdated)).toMatchObject({ reason: stale })
  expect(Object(await end(current)).reason).toBeUndefined()
  await Promise.all([current.rollback(), outdated.rollback()])
  for (const held of [note, ...(await resource.inDoubt(0, 10))]) await resource.finish(held, 'discarded')
})

test('a reader ends without a row, and a hidden write is not taken for a read', async () => {
  const service = newService()
  const resource = await testDb.start({}, service)
  const [plain, hidden] = [await reader(resource, 'a5'), await open(resource)]
  await hidden.session.sql.query(`with changed as (update account set cents = 1 where id = 'a6' returning 1) select`)
  expect([await plain.confirmReadOnly?.(), await hidden.confirmReadOnly?.()]).toEqual([true, false])
  expect(await plain.endReadOnly?.()).toEqual({ kind: 'read-only' })
  await hidden.rollback()
  expect(await testDb.sql(`select from verdict.branch where participant in ('', '${service}')`)).toEqual([])
})

test('R40: a branch whose anchor is gone does not prepare', async () => {
  const service = newService()
  const resource = await testDb.start({}, service)
  const branch = await reader(resource, 'a7')
  await branch.validate?.() // binds it to its anchor
  for (const gid of await anchorsOf(service)) await testDb.sql(`rollback prepared '${gid}'`)
  expect(await branch.prepare(serialNote())).toMatchObject({ reason: stale })
})

test('R40: code cannot lower the level of a branch', async () => {
  const branch = await open(await testDb.start({}, newService()))
  await branch.session.sql.query('set transaction isolation level read committed')
  const { rows } = await branch.session.sql.query('show transaction_isolation')
  await branch.rollback()
  expect(rows).toEqual([{ transaction_isolation: 'serializable' }])
})

test('R12: a serializable branch sees the floor, even if it has risen since its first query', async () => {
  const resource = await testDb.start({}, newService())
  const group = groupOf(makeNote().id)
  const early = await writer(resource, 'a8')
  await resource.raiseFloor(group, 6 as Epoch)
  await resource.finish(await prepared(await writer(resource, 'a9')), 'discarded')
  const late = await writer(resource, 'a10')
  await resource.raiseFloor(group, 7 as Epoch)
  for (const branch of [early, late]) expect((await branch.prepare(serialNote())).kind).toMatch(/refused|expired/)
  expect(await (await writer(resource, 'a8')).prepare(serialNote())).toEqual({ kind: 'expired' })
  expect(await resource.floors()).toEqual(new Map([[group, 7]]))
})

test('a serializable branch of one statement takes three round trips, like any other', async () => {
  await using wire = await Wire.to(testDb.server.port)
  const resource = await testDb.start({ connectionString: wire.url }, newService())
  const turns: number[] = []
  // Some runs also make or remove an anchor. That traffic adds turns, or hides one if it overlaps with the branch's.
  for (let run = 0; run < 20; run += 1) {
    const before = wire.turns
    await resource.finish(await prepared(await writer(resource, 'a11')), 'committed')
    turns.push(wire.turns - before)
  }
  await resource.stop()
  expect(turns.filter((count) => count === 3).length, turns.join()).toBeGreaterThan(2)
})

test('an exclusive turn waits for prepared branches, and delays others for a bounded time', async () => {
  const resource = await testDb.start({}, newService())
  const note = await prepared(await reader(resource, 'a12'))
  const writing = writer(resource, 'a12', 'exclusive')
  await until(async () => (await testDb.sql(`select from pg_locks where not granted`)).length > 0)
  await resource.finish(note, 'committed')
  const exclusive = await writing
  const begunAtMs = performance.now()
  await resource.finish(await prepared(await writer(resource, 'a13')), 'committed')
  expect(performance.now() - begunAtMs).toBeGreaterThan(maxSerialLockWaitMs * 0.9)
  await resource.finish(await prepared(exclusive), 'committed')
})

test('a stopped instance leaves only the anchor of a prepared branch, which fences nothing and is then removed', async () => {
  const service = newService()
  const idle = await testDb.start({}, service)
  await idle.finish(await prepared(await writer(idle, 'a14')), 'committed')
  await idle.stop()
  expect(await anchorsOf(service)).toEqual([])
  const stopped = await testDb.start({}, service)
  const note = await prepared(await reader(stopped, 'a14'))
  await stopped.stop()
  const restarted = await testDb.start({}, service)
  await restarted.finish(await prepared(await writer(restarted, 'a15')), 'committed')
  await restarted.stop()
  const other = await testDb.start({}, service)
  expect(await anchorsOf(service)).toHaveLength(1)
  await testDb.sql(`select pg_terminate_backend(pid, 5000) from pg_stat_activity
    where application_name = 'verdict-anchor_${service}'`) // so that only the sweep can remove it
  await other.finish(note, 'committed')
  expect(await anchorsOf(service)).toHaveLength(1)
  await until(async () => (await other.inDoubt(1_000, 10)).length + (await anchorsOf(service)).length === 0)
})

test('a recovery removes even a young anchor when it stops', async () => {
  const participant = newService()
  await testDb.start({}, participant)
  const recovery = postgres({ connectionString: testDb.server.url })
  await recovery.start({ participant, isRecoveryOnly: true })
  await testDb.sql(`begin; prepare transaction 'verdict-anchor_${participant}_1_2'`)
  await recovery.stop()
  expect(await anchorsOf(participant)).toEqual([])
})

test('a command that only reads or clears the mark of a copy leaves the anchors of running instances', async () => {
  const participant = newService()
  await testDb.start({}, participant)
  const command = postgres({ connectionString: testDb.server.url })
  await command.start({ participant, isRecoveryOnly: true, keepsBranches: true })
  const anchor = `verdict-anchor_${participant}_1_2`
  await testDb.sql(`begin; prepare transaction '${anchor}'`)
  await command.stop()
  expect(await anchorsOf(participant)).toEqual([anchor])
  await testDb.sql(`rollback prepared '${anchor}'`)
})

test('the examination names an old anchor, with the command that ends it', { timeout: 60_000 }, async () => {
  await testDb.sql(`begin; prepare transaction 'verdict-anchor_gone_1_2'`)
  onTestFinished(async () => void (await testDb.sql(`rollback prepared 'verdict-anchor_gone_1_2'`)))
  const resource = await testDb.start({}, newService())
  expect(await resource.examine?.()).not.toHaveProperty('hasOldAnchor')
  await until(async () => (await resource.examine?.())?.hasOldAnchor === true, 30_000, 500)
  expect((await resource.examine?.())?.findings[0]).toMatchObject({
    isUrgent: true,
    what: expect.stringContaining('verdict-anchor_gone_1_2'),
    cure: expect.stringContaining('verdict service recover gone'),
  })
})

test('the self-test refuses a server on which a single conflict commits', async () => {
  await using db = await makeDatabase()
  await db.start()
  const clients = new ClientFactory({ options: { connectionString: db.server.url } })
  const [one, other] = await Promise.all([0, 1].map(() => Connection.open({ clients, sessionSettings: {} })))
  if (one === undefined || other === undefined) throw new Error('no connections')
  // There is no anchor, so the server behaves as if anchors had no effect.
  await expect(testAnchor(one, other)).rejects.toMatchObject({ reason: { code: 'call-not-allowed' } })
  await Promise.all([one.end(), other.end()])
  expect(await db.sql('select from verdict.branch')).toEqual([])
})

const faults: Record<string, (db: TestDatabase) => Promise<void>> = {
  'a restart': (db) => db.server.restart(),
  async 'the crash of a backend'(db) {
    await db.sql('create unlogged table witness as select 1') // the recovery empties it
    const sleeping = db.sql('select pg_sleep(60)').catch(() => undefined)
    const find = () => db.sql<{ pid: number }>(`select pid from pg_stat_activity where wait_event = 'PgSleep'`)
    await until(async () => (await find()).length > 0)
    // The server then ends all other backends itself.
    for (const { pid } of (await find()).slice(0, 1)) process.kill(pid, 'SIGKILL')
    await sleeping
    await until(async () => (await db.sql('select from witness').catch(() => undefined))?.length === 0)
  },
  async 'a failover'(db) {
    await db.sql(`copy (select) to '${db.server.data}/standby.signal'`)
    const restarted = db.server.restart()
    await vi.waitFor(async () => expect(await db.sql('select where pg_is_in_recovery()')).toHaveLength(1), 60_000)
    await db.sql('select pg_promote()')
    await restarted
  },
}

test.each(Object.entries(faults))(
  'R40: after %s, nothing prepares until the earlier branches have ended',
  async (_, cause) => {
    await using db = await makeDatabase()
    const resource = await db.start()
    const note = await prepared(await reader(resource, 'a1'))
    await cause(db)
    const tryWrite = async () => await (await vi.waitFor(() => writer(resource, 'a1'), 20_000)).prepare(serialNote())
    expect(await tryWrite()).toMatchObject({
      reason: { retryable: true, message: expect.stringContaining('restarted') },
    })
    await vi.waitFor(async () => expect(await resource.finish(note, 'committed')).toBe('done'), 20_000)
    expect(await tryWrite()).toMatchObject({ kind: 'prepared' })
  },
)

test('R40: a local SERIALIZABLE writer cannot invalidate a report that has ended', async () => {
  const resource = await testDb.start({}, newService())
  const local = new pg.Client(testDb.server.url)
  await local.connect()
  onTestFinished(() => local.end())
  await local.query("begin isolation level serializable; select cents from account where id = 'a1'")
  await resource.finish(await prepared(await writer(resource, 'a1')), 'committed')
  const report = await reader(resource, 'a1')
  await report.session.sql.query("select cents from account where id = 'a2'")
  expect(await report.endReadOnly?.()).toEqual({ kind: 'read-only' })
  const late = local.query("update account set cents = cents + 1 where id = 'a2'; commit")
  await expect(late).rejects.toMatchObject({ code: '40001' })
})

test('R40: a reader that ends before the outcome commits no hidden effect', async () => {
  const resource = await testDb.start({}, newService())
  const listener = new pg.Client(testDb.server.url)
  await listener.connect()
  onTestFinished(() => listener.end())
  const heard: unknown[] = []
  listener.on('notification', ({ payload }) => heard.push(payload))
  await listener.query("create view ringing as select pg_notify('bell', 'hidden')::text; listen bell")
  const branch = await open(resource)
  await branch.session.sql.query('select * from ringing')
  expect(await branch.endReadOnly?.()).toEqual({ kind: 'read-only' })
  await listener.query("notify bell, 'last'")
  await until(() => heard.includes('last'))
  expect(heard).toEqual(['last'])
})

test.each([
  ["with changed as (update account set cents = 1 where id = 'a6' returning 1) select", true],
  ['select pg_advisory_xact_lock(1)', false],
  ['select pg_current_xact_id()', false],
  ['select clock_timestamp(), pg_advisory_xact_lock(1) from account for share', false],
])('only a write counts as a change of data: %s', async (statement, isChange) => {
  const branch = await open(await testDb.start({}, newService()))
  await branch.session.sql.query(statement)
  const hasChanged = await branch.hasChangedData?.()
  await branch.rollback()
  expect(hasChanged).toBe(isChange)
})
