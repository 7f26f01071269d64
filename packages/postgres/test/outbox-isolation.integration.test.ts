import type { CallTry, DeferredCallStore, NewCall, OpenCall, Resource } from '@verdict/participant'
import { encodePayload, groupOf, participantName } from '@verdict/protocol'
import { callKey } from '@verdict/protocol/internal'
import pg from 'pg'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { until } from '../../../infra/servers/until.ts'
import type { PostgresSession } from '../src/resource.ts'
import { makeNote, opened, TestDatabase } from './test-database.ts'

let testDb: TestDatabase

beforeAll(async () => {
  testDb = await TestDatabase.make()
  await testDb.sql('create table sent (job text)')
})
afterAll(() => testDb[Symbol.asyncDispose]())

const group = groupOf(makeNote().id)
const mailer = participantName('mailer')
const committed = { kind: 'committed' }
const reason = { code: 'declined', message: 'declined', retryable: false }

function newCall(more: Partial<NewCall> = {}): NewCall {
  return { key: callKey(makeNote().id, 1), operation: 'send', input: encodePayload(7, 'an input'), ...more }
}

const sqlOf = ({ session }: { readonly session: object }) => (session as PostgresSession).sql

describe.each(['read committed', 'repeatable read', 'serializable'])('with the default isolation %s', (isolation) => {
  let resource: Resource<PostgresSession>
  let calls: DeferredCallStore

  beforeAll(async () => {
    await testDb.sql(`alter database postgres set default_transaction_isolation = '${isolation}'`)
    const pool = new pg.Pool({
      connectionString: testDb.server.url,
      onConnect: (client) => void client.query('set enable_tidscan = off'),
    })
    const started = await testDb.startWithFacts({ pool })
    resource = started.resource
    calls = started.facts.calls as DeferredCallStore
  })
  beforeEach(() => testDb.sql('truncate verdict.call'))

  async function defer(more: Partial<NewCall> = {}): Promise<CallTry> {
    const call = newCall(more)
    expect(await (await opened(resource)).commit({ ...makeNote(), calls: [call], rowAlways: false })).toEqual(committed)
    return { key: call.key, tries: 1, forgiven: 0, isCounted: false }
  }

  async function claimed(): Promise<CallTry> {
    return (await calls.claimNew?.((await defer()).key, 0)) as CallTry
  }

  async function open(of: CallTry): Promise<OpenCall> {
    const found = await calls.open(of, { lockTimeoutMs: 10_000 })
    if (found === undefined) throw new Error('the job was not opened')
    return found
  }

  const predicateLocks = () =>
    testDb.sql(`select locktype, relname from pg_locks join pg_class on oid = relation
      where mode = 'SIReadLock' and relnamespace = 'verdict'::regnamespace and locktype <> 'tuple'`)

  test('an operation runs with the isolation level and the planner settings of its session', async () => {
    const job = await open(await claimed())
    const { rows } = await sqlOf(job).query(`select current_setting('transaction_isolation') as isolation,
      current_setting('enable_seqscan') as seqscan, current_setting('enable_sort') as sort, current_setting('enable_tidscan') as tidscan`)
    await job.rollback()
    expect(rows).toEqual([{ isolation, seqscan: 'on', sort: 'on', tidscan: 'off' }])
  })

  test('overlapping jobs, compensations and transactions that write and defer calls all commit', async () => {
    const failed = await defer()
    await calls.settle(failed, { state: 'failed', reason })
    const attempts = [await claimed(), await claimed(), await defer(), (await calls.find(failed.key))?.last as CallTry]
    await testDb.sql('vacuum analyze verdict.call') // the planner now prefers to read the whole table
    const jobs = await Promise.all(attempts.map(open))
    const callers = [await opened(resource), await opened(resource)]
    for (const each of [...jobs, ...callers]) await sqlOf(each).query("insert into sent values ('one')")
    expect(await predicateLocks()).toEqual([])
    const notes = callers.map(() => ({ ...makeNote(), calls: [newCall()] }))
    for (const [n, note] of notes.entries()) expect(await callers[n]?.prepare(note)).toEqual({ kind: 'prepared' })
    for (const job of jobs) expect(await job.commit([newCall()])).toEqual(committed)
    for (const note of notes) expect(await resource.finish(note, 'committed')).toBe('done')
  })

  test('overlapping relays commit, and take no predicate lock', async () => {
    await Promise.all([defer({ called: mailer }), defer({ called: mailer })])
    const branches = [await opened(resource), await opened(resource)]
    for (const { session } of branches)
      expect(await calls.take(session, { called: mailer, group, limit: 1, skip: 0, maxBytes: 100 })).toHaveLength(1)
    expect(await predicateLocks()).toEqual([])
    await defer({ called: mailer })
    for (const branch of branches) expect(await branch.commit({ ...makeNote(), rowAlways: false })).toEqual(committed)
  })

  test('concurrent workers claim, fail and run each job without a conflict', async () => {
    const keys = (await Promise.all(Array.from({ length: 12 }, () => defer()))).map(({ key }) => key)
    const done: string[] = []
    const worker = async (): Promise<void> => {
      for (;;) {
        const of = await calls.claim({ groups: [group], operations: ['send'], isInterrupted: false, leaseMs: 60_000 })
        if (of === undefined) return
        const job = await open(of)
        if (of.tries === 1) {
          await job.rollback()
          expect(await calls.settle(of, { state: 'waiting', pauseMs: 0, reason })).toBe(true)
        } else {
          expect(await job.commit()).toEqual(committed)
          done.push(of.key)
        }
      }
    }
    await Promise.all([worker(), worker(), worker(), worker()])
    await worker()
    expect(done.toSorted()).toEqual(keys.toSorted())
  })

  test('a claimed job waits for the brief row lock of another instance', async () => {
    const of = await claimed()
    await testDb.sql("begin; select from verdict.call for key share; prepare transaction 'poll'")
    const opening = open(of)
    await until(async () => (await testDb.sql('select from pg_locks where not granted')).length > 0) // the job waits
    await testDb.sql("commit prepared 'poll'")
    expect(await (await opening).commit()).toEqual(committed)
  })

  test('a job that runs beyond its lease is reported as interrupted only after its attempt has ended', async () => {
    const of = await claimed()
    const job = await open(of)
    const queue = { operation: 'send', group, count: 0 }
    const look = () => calls.look({ groups: [group], operations: ['send'] }, 10)
    expect((await look()).queues).toEqual([queue])
    await job.rollback()
    expect((await look()).queues).toEqual([{ ...queue, interrupted: { key: of.key, tries: 1 } }])
  })
})
