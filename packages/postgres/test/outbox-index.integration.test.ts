import type { DeferredCallStore } from '@verdict/participant'
import { encodePayload, groupOf } from '@verdict/protocol'
import { callKey } from '@verdict/protocol/internal'
import { afterAll, afterEach, beforeAll, beforeEach, expect, test, vi } from 'vitest'
import { until } from '../../../infra/servers/until.ts'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { Connection } from '../src/connection/connection.ts'
import { schemaSql } from '../src/index.ts'
import type { PostgresOptions } from '../src/options.ts'
import { createQueueIndexConcurrently } from '../src/outbox/queue-index.ts'
import { makeNote, opened, TestDatabase } from './test-database.ts'

const clock = vi.hoisted(() => ({ aheadMs: 0 }))
vi.mock(import('@verdict/runtime'), async (original) => {
  const runtime = await original()
  return { ...runtime, timers: { ...runtime.timers, nowMs: () => runtime.timers.nowMs() + clock.aheadMs } }
})

let testDb: TestDatabase
const running: { stop(): Promise<void> }[] = []

beforeAll(async () => {
  testDb = await TestDatabase.make({ settings: { autovacuum: 'off' } })
})
afterAll(() => testDb[Symbol.asyncDispose]())
beforeEach(() => testDb.sql(`drop schema if exists verdict cascade; ${schemaSql()} drop index verdict.call_queue`))
afterEach(async () => {
  vi.restoreAllMocks()
  await Promise.all(running.splice(0).map((resource) => resource.stop()))
})

const group = groupOf(makeNote().id)
const due = { groups: [group], operations: ['send'] }

const insertJobs = (
  count: number,
): string => `insert into verdict.call (participant, key, group_id, called, operation, input, due)
  select 'payments', gen_random_uuid(), '${group}', 'payments', 'send', repeat('x', 1000)::bytea, now() from generate_series(1, ${count})`

const prepareJob = () => testDb.sql(`begin; ${insertJobs(1)}; prepare transaction 'in doubt'`)

async function start(options: PostgresOptions = {}) {
  const { resource, facts } = await testDb.startWithFacts(options)
  running.push(resource)
  return { resource, calls: facts.calls as DeferredCallStore }
}

async function indexState(): Promise<'valid' | 'invalid' | 'missing'> {
  const [found] = await testDb.sql<{ indisvalid: boolean }>(
    "select indisvalid from pg_index where indexrelid = to_regclass('verdict.call_queue')",
  )
  return found === undefined ? 'missing' : found.indisvalid ? 'valid' : 'invalid'
}

const untilIndexIs = (state: string) => until(async () => (await indexState()) === state)

const waitingSessions = async () => (await testDb.sql('select from pg_locks where not granted')).length

/** Defers a job, finds a due job and runs it. */
async function expectJobsToRun({ resource, calls }: Awaited<ReturnType<typeof start>>): Promise<void> {
  const note = makeNote()
  const call = { key: callKey(note.id, 1), operation: 'send', input: encodePayload(7, 'an input') }
  expect(await (await opened(resource)).commit({ ...note, calls: [call], rowAlways: false })).toEqual({
    kind: 'committed',
  })
  expect(await calls.look(due, 1)).toMatchObject({ count: 1, hasInterrupted: false, isEmpty: false, failed: 0 })
  const claimed = await calls.claim({ ...due, isInterrupted: false, leaseMs: 60_000 })
  const job = claimed && (await calls.open(claimed, { lockTimeoutMs: 300 }))
  expect(await job?.commit()).toEqual({ kind: 'committed' })
}

test('a small, idle table gets the index at startup', async () => {
  const { calls } = await start()
  expect(await calls.look(due, 1)).toMatchObject({ queues: [] })
})

test('a large table gets the index in the background', async () => {
  await testDb.sql(insertJobs(2_000))
  await testDb.sql(schemaSql({ from: 3 }))
  expect(await indexState()).toBe('missing')
  await start()
  await untilIndexIs('valid')
})

test('instances start and run jobs while a prepared branch delays the index, which only one of them builds', async () => {
  await prepareJob()
  await testDb.sql(schemaSql({ from: 3 }))
  const instances = await Promise.all([start(), start(), start()])
  await untilIndexIs('invalid')
  for (const instance of instances) await expectJobsToRun(instance)
  expect(await waitingSessions()).toBe(1)
  await testDb.sql("commit prepared 'in doubt'")
  await untilIndexIs('valid')
  for (const { calls } of instances) expect(await calls.look(due, 5)).toMatchObject({ queues: [{ count: 1 }] })
})

test('an interrupted build is logged, and a later poll replaces its invalid index', async () => {
  using warn = collectWarnings()
  await prepareJob()
  const { calls } = await start()
  await until(async () => (await waitingSessions()) === 1) // the build waits
  await testDb.sql('select pg_cancel_backend(pid) from pg_locks where not granted')
  await vi.waitFor(() =>
    expect(warn).toHaveBeenCalledWith(expect.stringContaining('Building it failed'), {
      code: 'VERDICT_INDEX_MISSING',
    }),
  )
  await testDb.sql("commit prepared 'in doubt'")
  expect(await calls.look(due, 1)).not.toHaveProperty('queues')
  expect(await indexState()).toBe('invalid')
  clock.aheadMs += 60_000
  await calls.look(due, 1)
  await untilIndexIs('valid')
})

test('an index that an administrator is building is not dropped', async () => {
  await prepareJob()
  const building = testDb.sql(createQueueIndexConcurrently[1])
  await untilIndexIs('invalid')
  const oid = () => testDb.sql("select to_regclass('verdict.call_queue')::oid")
  const before = await oid()
  const destroy = vi.spyOn(Connection.prototype, 'destroy')
  await start()
  await vi.waitFor(() => expect(destroy).toHaveBeenCalled()) // the instance has closed the session of its build
  await testDb.sql("commit prepared 'in doubt'")
  await building
  expect([await indexState(), await oid()]).toEqual(['valid', before])
})

test('a role that may not create the index runs jobs, and gets a warning with the SQL that its owner must run', async () => {
  using warn = collectWarnings()
  await testDb.sql(`create role clerk login; ${schemaSql({ from: 3, role: 'clerk' })} drop index verdict.call_queue`)
  const instance = await start({ connectionString: testDb.server.url.replace('postgres@', 'clerk@') })
  await expectJobsToRun(instance)
  const statements = expect.stringContaining(createQueueIndexConcurrently.join('; '))
  const finding = expect.objectContaining({ severity: 'warning', cure: statements })
  expect(warn).toHaveBeenCalledWith(statements, { code: 'VERDICT_INDEX_MISSING' })
  expect((await instance.resource.examine?.())?.findings).toContainEqual(finding)
  expect(schemaSql({ from: 3 })).toEqual(statements)
  for (const statement of createQueueIndexConcurrently) await testDb.sql(statement)
  expect(await instance.calls.look(due, 1)).toMatchObject({ queues: [] })
  expect((await instance.resource.examine?.())?.findings).not.toContainEqual(finding)
})
