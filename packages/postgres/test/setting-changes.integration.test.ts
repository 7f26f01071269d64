import type { Resource } from '@verdict/participant'
import { encodePayload, groupOf } from '@verdict/protocol'
import { callKey } from '@verdict/protocol/internal'
import { expect, test } from 'vitest'
import { until } from '../../../infra/servers/until.ts'
import type { PostgresSession } from '../src/resource.ts'
import { makeNote, opened, TestDatabase } from './test-database.ts'
import { Wire } from './wire.ts'

const commitNote = () => ({ ...makeNote(), rowAlways: false })

async function change(testDb: TestDatabase, name: string, value: string): Promise<void> {
  await testDb.sql(`alter system set ${name} = ${value}`)
  await testDb.sql('select pg_reload_conf()')
  const seen = `select 1 from pg_settings where name = '${name}' and setting = '${value}'`
  await until(async () => (await testDb.sql(seen)).length === 1) // the server has read its settings again
}

test('a commit outlives a crash, though synchronous_commit was switched off meanwhile', async () => {
  await using testDb = await TestDatabase.make({ settings: { wal_writer_delay: '10s', wal_writer_flush_after: '1GB' } })
  const [early, late] = [await testDb.start(), await testDb.start()]
  const first = await opened(early) // this session is from before the change
  await first.rollback()
  await change(testDb, 'synchronous_commit', 'off')
  await testDb.sql('alter role postgres set synchronous_commit = off')
  const work = async (resource: Resource<PostgresSession>, account: string) => {
    const [lone, dead] = [commitNote(), makeNote()]
    const logged = await testDb.prepared(resource, `${account}1`)
    expect(await resource.finish(logged, 'committed')).toBe('done')
    expect(await resource.tombstone(dead.id, dead.digest)).toBe('done')
    expect(await (await testDb.debited(resource, `${account}2`)).commit(lone)).toEqual({ kind: 'committed' })
    return [lone.id, logged.id, dead.id]
  }
  const ids = [...(await work(early, 'a1')), ...(await work(late, 'a2'))]
  await testDb.server.kill()
  await testDb.server.restart()
  const resource = await testDb.start({ durability: 'weak' })
  const states = await Promise.all(ids.map(async (id) => (await resource.look(id)).state))
  expect(states).toEqual(['committed', 'committed', 'aborted', 'committed', 'committed', 'aborted'])
})

test('a server that no longer flushes gets no vote, by old sessions nor by new ones, until it does again', async () => {
  await using testDb = await TestDatabase.make()
  const resource = await testDb.start()
  const [old, other] = [await testDb.debited(resource, 'a1'), await testDb.debited(resource, 'a2')]
  await change(testDb, 'fsync', 'off')
  const refusal = { kind: 'refused', reason: { retryable: true, message: expect.stringContaining('fsync') } }
  expect(await old.prepare(makeNote())).toMatchObject(refusal)
  expect(await other.commit(commitNote())).toMatchObject(refusal)
  const next = await testDb.start({ durability: 'weak' }) // allowed by name
  expect(await (await testDb.debited(next, 'a3')).commit(commitNote())).toEqual({ kind: 'committed' })
  const sessions = await Promise.allSettled([1, 2, 3].map(() => opened(resource)))
  const refused = sessions.filter(({ status }) => status === 'rejected')
  expect(refused).toContainEqual(
    expect.objectContaining({
      reason: expect.objectContaining({ message: expect.stringContaining('ALTER SYSTEM SET fsync = on') }),
    }),
  )
  for (const session of sessions) if (session.status === 'fulfilled') await session.value.rollback()
  await change(testDb, 'fsync', 'on')
  expect(await (await testDb.debited(resource, 'a1')).commit(commitNote())).toEqual({ kind: 'committed' })
})

test("with durability 'trust-storage', votes are full without fsync, and sessions still wait for their commits", async () => {
  await using testDb = await TestDatabase.make({ settings: { fsync: 'off', full_page_writes: 'off' } })
  const { resource, facts } = await testDb.startWithFacts({ durability: 'trust-storage' })
  expect(facts.durability).toBe('full')
  expect(await resource.examine?.()).toMatchObject({ findings: [] })
  await change(testDb, 'synchronous_commit', 'off')
  const branch = await testDb.debited(resource, 'a1')
  expect((await branch.session.sql.query('show synchronous_commit')).rows).toEqual([{ synchronous_commit: 'on' }])
  const note = makeNote()
  expect(await branch.prepare(note)).toEqual({ kind: 'prepared' })
  expect(await resource.finish(note, 'committed')).toBe('done')
})

test('a role that gets no warnings does not hide that the wait for a standby was cancelled', async () => {
  await using testDb = await TestDatabase.make()
  await testDb.sql('alter role postgres set client_min_messages = error')
  const resource = await testDb.start()
  const note = await testDb.prepared(resource, 'a1')
  const [lone, prepared] = [await testDb.debited(resource, 'a2'), await testDb.debited(resource, 'a3')]
  await lone.session.sql.query('set client_min_messages = error')
  await change(testDb, 'synchronous_standby_names', 'absent')
  const answers = [lone.commit(commitNote()), prepared.prepare(makeNote()), resource.finish(note, 'committed')]
  const waiters = "from pg_stat_activity where wait_event = 'SyncRep'"
  await until(async () => (await testDb.sql(`select 1 ${waiters}`)).length === 3) // all three wait for the standby
  await expect
    .poll(async () => (await resource.examine?.())?.findings, { interval: 500 })
    .toContainEqual(
      expect.objectContaining({ severity: 'error', what: expect.stringMatching(/^3 commits .* synchronous standby/) }),
    )
  await testDb.sql(`select pg_cancel_backend(pid) ${waiters}`)
  expect(await Promise.all(answers)).toEqual([{ kind: 'busy' }, { kind: 'busy' }, 'busy'])
})

test('a received call is not confirmed while a standby lacks it, even if its sender repeats it', async () => {
  await using testDb = await TestDatabase.make()
  const { facts } = await testDb.startWithFacts({ preparedTransactions: false })
  const { id } = makeNote()
  const call = { key: callKey(id, 1), operation: 'send', input: encodePayload(1, 'an input') }
  await change(testDb, 'synchronous_standby_names', 'absent')
  const waiters = "from pg_stat_activity where wait_event = 'SyncRep'"
  for (let attempt = 0; attempt < 2; attempt += 1) {
    const received = facts.calls?.receive?.([call], groupOf(id)).catch((error: unknown) => error)
    await until(async () => (await testDb.sql(`select 1 ${waiters}`)).length === 1)
    await testDb.sql(`select pg_cancel_backend(pid) ${waiters}`)
    expect(await received).toMatchObject({ reason: { retryable: true, message: expect.stringContaining('standby') } })
  }
})

test('the server releases the locks of a silent instance after the time limit of its branch', async () => {
  await using testDb = await TestDatabase.make()
  // Shorter than the branch has.
  await testDb.sql("alter role postgres set idle_in_transaction_session_timeout = '100ms'")
  const resource = await testDb.start()
  const branch = await resource.open({ lockTimeoutMs: 300, budgetMs: 500 })
  await branch.session.sql.query("update account set cents = 0 where id = 'a1'")
  const begun = performance.now()
  await testDb.sql("update account set cents = 50 where id = 'a1'") // waits for the lock
  expect(performance.now() - begun).toBeGreaterThan(500)
  expect(await branch.prepare(makeNote())).toMatchObject({ kind: 'refused', reason: { retryable: true } })
  expect(await testDb.cents('a1')).toBe(50)
})

test.runIf(process.platform === 'linux')('a branch whose result is not read ends with its own budget', async () => {
  await using testDb = await TestDatabase.make()
  await using wire = await Wire.to(testDb.server.port)
  const resource = await testDb.start({ connectionString: wire.url })
  const long = await resource.open({ lockTimeoutMs: 300, budgetMs: 600_000 })
  await long.session.sql.query("update account set cents = 0 where id = 'a2'")
  const short = await resource.open({ lockTimeoutMs: 300, budgetMs: 500 })
  await short.session.sql.query("update account set cents = 0 where id = 'a1'")
  wire.stall()
  const large = "select repeat('x', 100000) from generate_series(1, 1000)"
  const results = Promise.allSettled([long, short].map(({ session }) => session.sql.query(large)))
  try {
    await testDb.sql("set lock_timeout = '20s'; update account set cents = 50 where id = 'a1'")
    await expect(testDb.sql("select from account where id = 'a2' for update nowait")).rejects.toThrow(
      'could not obtain',
    )
  } finally {
    wire.reset()
    await results
    await Promise.all([long.rollback(), short.rollback()])
  }
})
