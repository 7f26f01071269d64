import { groupOf } from '@verdict/protocol'
import pg from 'pg'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { until } from '../../../infra/servers/until.ts'
import { makeGid } from '../src/branch/gid.ts'
import type { ServerSettings } from '../src/server/durability.ts'
import { conditionOf, type ServerState } from '../src/server/server-condition.ts'
import { serverTimeline } from '../src/server/timeline.ts'
import { makeNote, payments, TestDatabase } from './test-database.ts'

const sound: ServerSettings = {
  version: 180_004,
  fsync: 'on',
  fullPageWrites: 'on',
  synchronousCommit: 'on',
  synchronousStandbyNames: '',
  maxPreparedTransactions: 200,
  maxConnections: 300,
  role: 'shop',
  isSuperuser: false,
  foreignOwner: null,
  mayWrite: true,
  database: 'orders',
  place: '1/1',
  startedAt: '2026-03-01T08:00:00.000000Z',
  isStandby: false,
  isReadOnlyByDefault: false,
}
const well: ServerState = {
  isStandby: false,
  prepared: 2,
  tables: 3,
  blockers: [],
  old: [],
  limits: [{ what: 'max_connections', most: 297, taken: 20 }],
}

const readOnly = { source: 'client', role: 'shop', database: 'orders' }

test('a sound server has no finding, and reports how much room it has', () => {
  expect(conditionOf(sound, well, 'full')).toEqual({ findings: [], connectionsLeft: 277, preparedLeft: 198 })
})

test.each<[Partial<ServerSettings>, Partial<ServerState>, string, RegExp, RegExp]>([
  [{}, { isStandby: true }, 'error', /standby/, /primary/],
  [{}, { isStandby: true, readOnly }, 'error', /standby/, /primary/],
  [{}, { readOnly }, 'error', /is read-only/, /options of the connection/],
  [
    { maxPreparedTransactions: 0 },
    { prepared: 0 },
    'error',
    /is 0, so PostgreSQL cannot prepare/,
    /ALTER SYSTEM SET max_prepared/,
  ],
  [{ fsync: 'off' }, {}, 'error', /^fsync is off/, /pg_reload_conf/],
  [{ synchronousCommit: 'off' }, {}, 'error', /^synchronous_commit is off/, /ALTER ROLE shop/],
  [{ mayWrite: false }, { tables: 0 }, 'warning', /tables of Verdict are missing/, /verdict postgres schema`/],
  [{}, { tables: 2 }, 'warning', /are of version 2/, /schema --from 2/],
  [{}, { tables: 99 }, 'error', /are of version 99/, /a later one/],
  [{}, { prepared: 160 }, 'warning', /^160 of 200 prepared/, /= 400.*Do not roll them back by hand/],
  [{}, { prepared: 200 }, 'error', /no branch can be prepared/, /= 400/],
  [{}, { limits: [{ what: 'max_connections', most: 100, taken: 81 }] }, 'warning', /^81 of 100 conn/, /^Raise max_con/],
  [
    {},
    { blockers: [{ pid: 7, application: 'psql', minutes: 9, waiting: 1 }] },
    'warning',
    /^Session 7 \(psql\) .* 9 min, and 1 session waits/,
    /terminate_backend\(7\)/,
  ],
])('with %j and %j there is one finding, with its remedy', (settings, state, severity, what, cure) => {
  const { findings } = conditionOf({ ...sound, ...settings }, { ...well, ...state }, 'full')
  expect(findings).toEqual([{ severity, what: expect.stringMatching(what), cure: expect.stringMatching(cure) }])
})

test('a server that may lose votes by permission is a warning only', () => {
  expect(conditionOf({ ...sound, fsync: 'off' }, well, 'weak').findings).toMatchObject([{ severity: 'warning' }])
})

test('branches that have been prepared for long are counted by their group, with the name of the oldest', () => {
  const { id, digest, token } = makeNote()
  const gid = makeGid(payments, { id, digest, token, history: serverTimeline('7', '00000001') })
  const old = [gid, gid, 'verdict_of_another_kind'].map((name, index) => ({ gid: name, ageMs: 90_000 - index }))
  expect(conditionOf(sound, { ...well, old }, 'full').old).toEqual([
    { group: groupOf(id), count: 2, oldestMs: 90_000, name: gid },
  ])
})

let testDb: TestDatabase

beforeAll(async () => {
  testDb = await TestDatabase.make({ maxPreparedTransactions: 40 })
})
afterAll(() => testDb[Symbol.asyncDispose]())

test.each([
  ['alter system', /ALTER SYSTEM SET \w+ = off/],
  ['alter database DATABASE', /ALTER DATABASE \w+ RESET \w+/],
  ['alter role current_user', /ALTER ROLE \w+ RESET \w+/],
  ['alter role current_user in database DATABASE', /ALTER ROLE \w+ IN DATABASE \w+ RESET \w+/],
  ['alter role all', /ALTER ROLE ALL RESET \w+/],
])('a database that %s has made read-only is an error, with the statement that undoes it', async (alter, cure) => {
  const resource = await testDb.start()
  const findings = async () => (await resource.examine?.())?.findings ?? []
  const write = async () => {
    const note = await testDb.prepared(resource, 'a1')
    expect(await resource.finish(note, 'committed')).toBe('done')
  }
  const admin = new pg.Client({ connectionString: testDb.server.url })
  await admin.connect()
  onTestFinished(async () => void (await Promise.all([admin.end(), resource.stop()])))
  await admin.query('set default_transaction_read_only = off')
  await admin.query(`${alter.replace('DATABASE', admin.database ?? '')} set default_transaction_read_only = on`)
  await admin.query('select pg_reload_conf()')
  await expect
    .poll(findings)
    .toMatchObject([
      { severity: 'error', what: expect.stringMatching(/is read-only/), cure: expect.stringMatching(cure) },
    ])
  // As the finding says.
  expect(await (await testDb.debited(resource, 'a1')).prepare(makeNote())).toMatchObject({ kind: 'refused' })
  await admin.query(cure.exec((await findings())[0]?.cure ?? '')?.[0] ?? 'select none')
  await admin.query('select pg_reload_conf()')
  await expect.poll(findings).toEqual([])
  await write()
})

test('a running participant examines its server: settings, connections, tables, and sessions that block others', async () => {
  const resource = await testDb.start()
  expect(await resource.examine?.()).toMatchObject({
    findings: [],
    preparedLeft: 40,
    connectionsLeft: expect.any(Number),
    connections: { server: expect.stringMatching(/^\d+/), limit: expect.any(Number), peak: 40 },
  })
  await testDb.sql('alter system set full_page_writes = off')
  await testDb.sql('select pg_reload_conf()')
  await until(async () => ((await resource.examine?.())?.findings.length ?? 0) > 0) // the setting is read
  expect(await resource.examine?.()).toMatchObject({
    findings: [{ severity: 'error', what: expect.stringMatching(/^full_page_writes is off/) }],
  })
  await testDb.sql('alter system reset full_page_writes')
  await testDb.sql('select pg_reload_conf()')
  await testDb.server.stop()
  expect(await resource.examine?.()).toMatchObject({
    findings: [{ severity: 'error', what: expect.stringMatching(/PostgreSQL/) }],
  })
})
