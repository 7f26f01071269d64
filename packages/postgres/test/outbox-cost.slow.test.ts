import type { DeferredCallStore, Resource } from '@verdict/participant'
import { type CallKey, encodePayload, groupOf, participantName } from '@verdict/protocol'
import { callKey } from '@verdict/protocol/internal'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { PostgresSession } from '../src/resource.ts'
import { makeNote, opened, TestDatabase } from './test-database.ts'

let testDb: TestDatabase

beforeAll(async () => {
  testDb = await TestDatabase.make({ settings: { shared_preload_libraries: 'pg_stat_statements', autovacuum: 'off' } })
  await testDb.sql('create extension pg_stat_statements')
})
afterAll(() => testDb[Symbol.asyncDispose]())

const group = groupOf(makeNote().id)
const mailer = participantName('mailer')
const reason = { code: 'down', message: 'no answer', retryable: true }
const rowsPerKind = 3_000
const maxPages = 150 // the rows of one kind fill more than 200 pages

/** Jobs that a claim of `publish` must not read. The due ones are older than the jobs that it takes. */
const backlog = `insert into verdict.call (participant, key, group_id, called, operation, input, due, state, begun)
  select participant, name || n, group_id, called, operation, repeat('x', 500)::bytea, now() + due::interval, state, begun
  from generate_series(1, ${rowsPerKind}) n, (values
    ('future', 'payments', '${group}', 'payments', 'publish', '1 day', 'waiting', false),
    ('removed', 'payments', '${group}', 'payments', 'removed', '-1 day', 'waiting', false),
    ('interrupted', 'payments', '${group}', 'payments', 'removed', '-1 day', 'waiting', true),
    ('hanging', 'payments', '${group}', 'payments', 'hang', '-1 day', 'waiting', false),
    ('foreign', 'payments', 'staging', 'payments', 'publish', '-1 day', 'waiting', false),
    ('foreign failed', 'payments', 'staging', 'payments', 'archive', '-1 day', 'failed', false),
    ('failed', 'payments', '${group}', 'payments', 'publish', '-1 day', 'failed', false),
    ('discarded', 'payments', '${group}', 'payments', 'publish', '-1 day', 'discarded', false),
    ('relayed', 'payments', '${group}', 'down', 'publish', '-1 day', 'waiting', false),
    ('received', 'payments (received)', '${group}', 'payments', '', '-1 day', 'discarded', false)
  ) kind (name, participant, group_id, called, operation, due, state, begun) order by name, n`

/** Sends every statement of the worker and the relay. */
async function work(resource: Resource<PostgresSession>, calls: DeferredCallStore, round: string): Promise<void> {
  await testDb.sql(`insert into verdict.call (participant, key, group_id, called, operation, input, due)
    select 'payments', key || '${round}', '${group}', called, 'publish', '', now() + due::interval
    from (values ('new', 'payments', '15 s'), ('due', 'payments', '0'), ('mail', 'mailer', '0')) job (key, called, due)`)
  const found = await calls.look({ groups: [group], operations: ['publish', 'hang', 'idle'] }, 10)
  expect(found.queues).toContainEqual(expect.objectContaining({ operation: 'publish', group, count: 1 }))
  const claiming = { groups: [group], operations: ['publish'], leaseMs: 60_000 }
  expect(await calls.claim({ ...claiming, isInterrupted: true })).toBeUndefined()
  const claimed = await calls.claim({ ...claiming, isInterrupted: false })
  expect(claimed && (await calls.settle(claimed, { state: 'failed', reason }))).toBe(true)
  const first = await calls.claimNew?.(`new${round}` as CallKey, 60_000)
  const open = first && (await calls.open(first, { lockTimeoutMs: 300 }))
  expect(await open?.commit()).toEqual({ kind: 'committed' })
  expect(await calls.destinations([group], 10)).toContainEqual(expect.objectContaining({ called: mailer }))
  const branch = await opened(resource)
  const taking = { called: mailer, group, limit: 10, skip: 0, maxBytes: 1_000 }
  expect(await calls.take(branch.session, taking)).toHaveLength(1)
  expect(await branch.commit({ ...makeNote(), rowAlways: false })).toEqual({ kind: 'committed' })
}

test.each(['missing', 'from an empty table', 'from a table of other rows'])(
  'no statement of the worker or the relay reads a backlog, with current statistics or statistics that are %s',
  async (statistics) => {
    await testDb.sql('drop schema if exists verdict cascade')
    const instances = []
    for (const options of [
      '-c plan_cache_mode=force_generic_plan',
      '-c plan_cache_mode=force_custom_plan',
      '-c plan_cache_mode=force_generic_plan -c default_transaction_isolation=serializable',
    ]) {
      const connectionString = `${testDb.server.url}?options=${encodeURIComponent(options)}`
      const { resource, facts } = await testDb.startWithFacts({ connectionString })
      instances.push({ resource, calls: facts.calls as DeferredCallStore })
    }
    if (statistics === 'from a table of other rows')
      await testDb.sql(`insert into verdict.call (participant, key, group_id, called, operation, input, due, state)
        select 'other', n, 'other', 'other', 'other', '', now(), 'discarded' from generate_series(1, 500) n`)
    if (statistics !== 'missing') await testDb.sql('vacuum analyze verdict.call')
    // The first step caches the plans for a small table.
    for (const [step, change] of ['select', backlog, 'analyze verdict.call'].entries()) {
      await testDb.sql(change)
      for (const [number, { resource, calls }] of instances.entries()) {
        await testDb.sql('select pg_stat_statements_reset()')
        await work(resource, calls, `${step}.${number}`)
        const [costliest] = await testDb.sql<{ query: string; pages: number }>(`select query,
            ((shared_blks_hit + shared_blks_read) / calls)::integer as pages
          from pg_stat_statements where query like '%verdict.call %' and query not like 'insert%' order by pages desc limit 1`)
        expect(costliest?.pages, `step ${step}, instance ${number}: ${costliest?.query}`).toBeLessThan(maxPages)
      }
    }
    await Promise.all(instances.map(({ resource }) => resource.stop()))
  },
)

test('the server keeps its plans for storing and claiming jobs', async () => {
  await testDb.sql('drop schema if exists verdict cascade')
  const connectionString = `${testDb.server.url}?options=${encodeURIComponent('-c pg_stat_statements.track_planning=on')}`
  const { resource, facts } = await testDb.startWithFacts({ connectionString, capacity: 1 })
  const job = { operation: 'publish', input: encodePayload(7, 'an input') }
  const claiming = { groups: [group], operations: ['publish'], isInterrupted: false, leaseMs: 60_000 }
  const rounds = 20
  await testDb.sql('select pg_stat_statements_reset()')
  for (let round = 0; round < rounds; round += 1) {
    const note = makeNote()
    const [fresh, due] = [callKey(note.id, 1), callKey(note.id, 2)]
    const calls = [fresh, due].map((key) => ({ ...job, key }))
    expect(await (await opened(resource)).commit({ ...note, calls, rowAlways: false })).toEqual({ kind: 'committed' })
    expect(await facts.calls?.claimNew?.(fresh, 60_000)).toBeDefined()
    expect(await facts.calls?.claim(claiming)).toBeDefined()
  }
  const statements = await testDb.sql<{ plans: number }>(`select plans::integer from pg_stat_statements
    where query like '%verdict.call %' and calls = ${rounds}`)
  expect(statements.map(({ plans }) => plans < rounds / 2)).toEqual([true, true, true])
  await resource.stop()
})
