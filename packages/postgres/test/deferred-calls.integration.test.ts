import type { BranchNote, CallTry, DeferredCallStore, NewCall, OpenCall, Resource } from '@verdict/participant'
import { type CallKey, encodePayload, type GroupId, groupOf, parseId } from '@verdict/protocol'
import { callKey } from '@verdict/protocol/internal'
import { afterAll, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest'
import { until } from '../../../infra/servers/until.ts'
import type { PostgresSession } from '../src/resource.ts'
import { makeNote, opened, TestDatabase } from './test-database.ts'
import { Wire } from './wire.ts'

let testDb: TestDatabase
let resource: Resource<PostgresSession>
let calls: DeferredCallStore

beforeAll(async () => {
  testDb = await TestDatabase.make()
  const { resource: started, facts } = await testDb.startWithFacts()
  resource = started
  if (facts.calls === undefined) throw new Error('the database keeps no deferred calls')
  calls = facts.calls
})
afterAll(() => testDb[Symbol.asyncDispose]())
beforeEach(() => testDb.sql('truncate verdict.call'))

const input = encodePayload({ order: 7 }, 'an input')
const options = { lockTimeoutMs: 300, budgetMs: 10_000 }
const reason = { code: 'down', message: 'no answer', retryable: true }

/** A note of a branch with one call. */
function deferring(more: Partial<NewCall> = {}): BranchNote & { readonly calls: readonly [NewCall] } {
  const note = makeNote()
  return { ...note, calls: [{ key: callKey(note.id, 1), operation: 'publish', input, ...more }] }
}

/** Commits a branch that only defers a call. */
async function deferred(more: Partial<NewCall> = {}) {
  const note = deferring(more)
  expect(await (await opened(resource)).commit({ ...note, rowAlways: false })).toEqual({ kind: 'committed' })
  const [{ key }] = note.calls
  const due = { groups: [groupOf(note.id)], operations: ['publish'] }
  return {
    key,
    due,
    first: { key, tries: 1, forgiven: 0, isCounted: false },
    claiming: { ...due, isInterrupted: false, leaseMs: 0 },
  }
}

async function taken(of: CallTry | undefined): Promise<OpenCall> {
  const open = of && (await calls.open(of, options))
  if (open === undefined) throw new Error('there is no such call')
  return open
}

const rows = () => testDb.sql('select key, state, tries, begun, reason from verdict.call')

describe('R13: after a cancelled wait for the synchronous standby', () => {
  /** Runs `work` while every commit waits for a standby that does not exist, and cancels its wait. */
  async function cancelled<T>(work: () => Promise<T>): Promise<T> {
    const setStandby = async (name: string): Promise<void> => {
      await testDb.sql(`alter system set synchronous_standby_names = '${name}'`)
      await testDb.sql('select pg_reload_conf()')
      const isSet = `select where current_setting('synchronous_standby_names') = '${name}'`
      await until(async () => (await testDb.sql(isSet)).length === 1)
      await testDb.sql('checkpoint') // commits wait only after the checkpointer has read the setting
    }
    await setStandby('absent')
    try {
      const cancel = "select pg_cancel_backend(pid) from pg_stat_activity where wait_event = 'SyncRep'"
      const [result] = await Promise.all([work(), until(async () => (await testDb.sql(cancel)).length > 0)])
      return result
    } finally {
      await setStandby('')
    }
  }

  test.each(['claim', 'claimNew'] as const)('%s starts no attempt', async (method) => {
    const { key, claiming } = await deferred()
    const claim = async () => await (method === 'claim' ? calls.claim(claiming) : calls.claimNew?.(key, 0))
    await expect(cancelled(claim)).rejects.toThrow('synchronous standby')
  })

  test('an attempt does not count as done, whatever its operation has set', async () => {
    const call = await taken((await deferred()).first)
    const { sql } = call.session as PostgresSession
    await sql.query('set local synchronous_commit = off')
    await sql.query('set local client_min_messages = error')
    expect(await cancelled(() => call.commit())).toEqual({ kind: 'busy' })
  })

  test('an attempt without statements does not count as done', async () => {
    const open = await taken((await deferred()).first)
    expect(await cancelled(() => open.commit())).toEqual({ kind: 'busy' })
  })

  test('a floor does not count as raised', async () => {
    const { id } = makeNote()
    const raise = () => resource.raiseFloor('other_ct7ikp4z5ebxm' as GroupId, parseId(id).epoch)
    await expect(cancelled(raise)).rejects.toThrow('synchronous standby')
  })
})

describe('a call exists', () => {
  test('once its prepared branch is committed, though that wrote nothing else', async () => {
    const note = deferring()
    expect(await (await opened(resource)).prepare(note)).toEqual({ kind: 'prepared' })
    expect(await rows()).toEqual([])
    expect(await resource.finish(note, 'committed')).toBe('done')
    expect(await rows()).toMatchObject([{ key: note.calls[0].key, state: 'waiting', tries: 0 }])
  })

  test('never if its branch is aborted', async () => {
    const note = deferring()
    await (await opened(resource)).prepare(note)
    expect(await resource.finish(note, 'aborted')).toBe('done')
    expect(await rows()).toEqual([])
  })

  test('only with its branch, which is refused if the table refuses the call', async () => {
    await testDb.sql("alter table verdict.call add constraint no_refund check (operation <> 'refund')")
    const branch = await testDb.debited(resource, 'a1')
    expect(await branch.commit({ ...deferring({ operation: 'refund' }), rowAlways: false })).toMatchObject({
      kind: 'refused',
      reason: { message: expect.stringContaining('no_refund') },
    })
    expect(await testDb.cents('a1')).toBe(100)
  })
})

describe('a trigger that keeps calls out', () => {
  const unwritten = { kind: 'refused', reason: { message: expect.stringContaining('all deferred calls') } }
  beforeAll(() =>
    testDb.sql('create function drop_call() returns trigger language plpgsql as $$ begin return null; end $$'),
  )
  const withTrigger = async <T>(work: () => Promise<T>): Promise<T> => {
    await testDb.sql('create trigger drop_call before insert on verdict.call for each row execute function drop_call()')
    const result = await work()
    await testDb.sql('drop trigger drop_call on verdict.call')
    return result
  }

  test('refuses the branch that defers them', async () => {
    const branch = await testDb.debited(resource, 'a4')
    expect(await withTrigger(() => branch.commit({ ...deferring(), rowAlways: false }))).toMatchObject(unwritten)
    expect(await testDb.cents('a4')).toBe(100)
  })

  test('refuses the call that defers them', async () => {
    const { first } = await deferred()
    const committed = await withTrigger(async () => (await taken(first)).commit(deferring().calls))
    expect(committed).toMatchObject(unwritten)
    expect(await rows()).toMatchObject([{ state: 'waiting' }])
  })
})

test('a call costs no round trip: it is written with the row of its branch', async () => {
  await using wire = await Wire.to(testDb.server.port)
  const other = await testDb.start({ connectionString: wire.url })
  const commit = async (note: BranchNote): Promise<number> => {
    const branch = await testDb.debited(other, 'a6')
    const before = wire.turns
    expect(await branch.commit({ ...note, rowAlways: false })).toEqual({ kind: 'committed' })
    return wire.turns - before
  }
  await commit(deferring()) // connects
  expect(await commit(deferring())).toBe(await commit(makeNote()))
})

test('concurrent claims take one round trip, and each gets another call', async () => {
  await using wire = await Wire.to(testDb.server.port)
  const other = (await testDb.startWithFacts({ connectionString: wire.url })).facts.calls as DeferredCallStore
  const [a, b, c, d, e] = [await deferred(), await deferred(), await deferred(), await deferred(), await deferred()]
  const before = wire.turns
  const due = await Promise.all([other.claim(a.claiming), other.claim(a.claiming)])
  const fresh = await Promise.all([e, a, c].map(async ({ key }) => other.claimNew?.(key, 0)))
  expect(wire.turns - before).toBe(2)
  expect(new Set(due.map((of) => of?.key))).toEqual(new Set([a.key, b.key]))
  expect(fresh.map((of) => of?.key)).toEqual([e.key, undefined, c.key])
  expect(await testDb.sql('select key from verdict.call where tries <> 1')).toEqual([{ key: d.key }])
})

describe('a call that runs', () => {
  const sqlOf = ({ session }: OpenCall) => (session as PostgresSession).sql

  test('commits in one round trip, and resets its session only after a statement', async () => {
    await using wire = await Wire.to(testDb.server.port)
    const { facts } = await testDb.startWithFacts({ connectionString: wire.url, capacity: 1 })
    const open = async () => (await facts.calls?.open((await deferred()).first, options)) as OpenCall
    const readSession = "select pg_backend_pid() as pid, current_setting('app.tenant') as tenant"
    const first = await open()
    await sqlOf(first).query("select set_config('app.tenant', 'one', false)")
    const [session] = (await sqlOf(first).query(readSession)).rows
    expect(await first.commit()).toEqual({ kind: 'committed' })
    const unused = await open()
    wire.spoil('reset all') // a reset would fail, and end the session
    expect(await unused.commit()).toEqual({ kind: 'committed' })
    const last = await open()
    expect((await sqlOf(last).query(readSession)).rows).toEqual([{ ...session, tenant: '' }])
    const before = wire.turns
    expect(await last.commit()).toEqual({ kind: 'committed' })
    expect(wire.turns - before).toBe(1)
  })

  test('is not committed after its operation has reset all settings', async () => {
    const open = await taken((await deferred()).first)
    await sqlOf(open).query("update account set cents = 1 where id = 'a7'")
    await sqlOf(open).query('reset all')
    expect(await open.commit()).toMatchObject({ kind: 'refused', reason: { retryable: false } })
    expect([await rows(), await testDb.cents('a7')]).toMatchObject([[{ state: 'waiting' }], 100])
  })

  test.each([0, 1])('is refused if its transaction has ended unnoticed, and stores none of %i calls', async (count) => {
    await using wire = await Wire.to(testDb.server.port)
    const { facts } = await testDb.startWithFacts({ connectionString: wire.url })
    const open = (await facts.calls?.open((await deferred()).first, options)) as OpenCall
    wire.spoil('select 1234', 'rollback')
    await sqlOf(open).query('select 1234')
    const why = { message: expect.stringContaining('ended the local transaction') }
    expect(await open.commit(deferring().calls.slice(0, count))).toMatchObject({ kind: 'refused', reason: why })
    expect(await rows()).toHaveLength(1)
  })

  test('stores no call after its transaction has ended unnoticed, even if the session may write', async () => {
    await using wire = await Wire.to(testDb.server.port)
    const { facts } = await testDb.startWithFacts({ connectionString: wire.url })
    const open = (await facts.calls?.open((await deferred()).first, options)) as OpenCall
    for (const unnoticed of ['rollback', 'set default_transaction_read_only = off']) {
      const harmless = `select '${'x'.repeat(unnoticed.length)}'`
      wire.spoil(harmless, unnoticed)
      await sqlOf(open).query(harmless)
    }
    expect(await open.commit(deferring().calls.slice(0, 1))).toMatchObject({ kind: 'refused' })
    expect(await rows()).toHaveLength(1)
  })

  test('may have quotes and backslashes in its key', async () => {
    const key = `${makeNote().id}.'\\'` as CallKey
    await deferred({ key })
    expect(await (await taken(await calls.claimNew?.(key, 0))).commit()).toEqual({ kind: 'committed' })
    expect(await rows()).toEqual([])
  })

  test('is deleted with what its operation did, in one step', async () => {
    const { first } = await deferred()
    const open = await taken(first)
    expect(open).toMatchObject({ operation: 'publish', input })
    await (open.session as PostgresSession).sql.query("update account set cents = 1 where id = 'a2'")
    expect(await rows()).toHaveLength(1)
    expect(await open.commit()).toEqual({ kind: 'committed' })
    expect([await rows(), await testDb.cents('a2')]).toEqual([[], 1])
  })

  test('waits again after a rollback, without effect', async () => {
    const { first } = await deferred()
    const open = await taken(first)
    await (open.session as PostgresSession).sql.query("update account set cents = 1 where id = 'a3'")
    await open.rollback()
    expect([await rows(), await testDb.cents('a3')]).toMatchObject([[{ state: 'waiting', tries: 0 }], 100])
  })

  test('is not committed after a failed statement that the operation ignored', async () => {
    const { first } = await deferred()
    const open = await taken(first)
    await (open.session as PostgresSession).sql.query('select 1 / 0').catch(() => undefined)
    expect(await open.commit()).toMatchObject({ kind: 'refused' })
    expect(await rows()).toHaveLength(1)
  })

  test('is given up when its time is over, though the server is silent', async () => {
    const { first } = await deferred()
    await using wire = await Wire.to(testDb.server.port)
    const { resource: other, facts } = await testDb.startWithFacts({ connectionString: wire.url })
    await (await opened(other)).rollback() // its connection is idle now
    wire.silence()
    await expect(facts.calls?.open(first, { ...options, budgetMs: 300 })).rejects.toThrow()
    await other.stop()
  })

  test('is left to the instance that has it', async () => {
    const { first } = await deferred()
    const open = await taken(first)
    expect(await calls.open(first, options)).toBeUndefined()
    expect(await open.commit()).toEqual({ kind: 'committed' })
    expect(await calls.open(first, options)).toBeUndefined()
  })
})

describe('a poll', () => {
  test('finds what is due, of the given groups and operations', async () => {
    const { due } = await deferred()
    const found = { count: 1, hasInterrupted: false, isEmpty: false }
    const none = { ...found, count: 0 }
    expect(await calls.look(due, 10)).toMatchObject(found)
    expect(await calls.look({ ...due, groups: ['other' as GroupId, ...due.groups] }, 10)).toMatchObject(found)
    expect(await calls.look({ ...due, groups: [] }, 10)).toMatchObject(none)
    expect(await calls.look({ ...due, operations: ['other'] }, 10)).toMatchObject(none)
  })

  test.each([{ leaseMs: 60_000 }, { delayMs: 60_000 }, { at: new Date(Date.now() + 60_000) }])(
    'leaves out a call with %j',
    async (more) => {
      const { due, claiming } = await deferred(more)
      expect(await calls.look(due, 10)).toMatchObject({ count: 0, hasInterrupted: false, isEmpty: false })
      expect(await calls.claim(claiming)).toBeUndefined()
    },
  )
})

test('polls and claims read only what they may take, however many other calls wait', async () => {
  const { due, claiming } = await deferred()
  await testDb.sql(`insert into verdict.call (participant, key, group_id, called, operation, input, due)
    select participant, key || '/' || n, case when n % 2 = 0 then 'staging' else group_id end, called, operation, input,
      now() + (n % 2) * interval '1 hour' from verdict.call, generate_series(1, 20000) n`)
  await testDb.sql('vacuum analyze verdict.call')
  const readStatistics = async () => {
    const [found] = await testDb.sql<{ scans: number; rows: number }>(`select sum(idx_scan)::integer as scans,
      sum(idx_tup_read)::integer as rows from pg_stat_all_indexes where relname = 'call'`)
    if (found === undefined) throw new Error('a sum has one row')
    return found
  }
  const before = await readStatistics()
  expect(await calls.claim(claiming)).toBeDefined()
  const after = await vi.waitFor(async () => {
    // A session reports what it has read with its next statement, and once a second at most.
    await calls.look(due, 10)
    const found = await readStatistics()
    expect(found.scans).toBeGreaterThan(before.scans)
    return found
  })
  expect((after.rows - before.rows) / (after.scans - before.scans)).toBeLessThan(10)
})

describe('an attempt', () => {
  test('is counted before it begins, and is reported as interrupted if it never ends', async () => {
    const { key, due, claiming } = await deferred()
    expect(await calls.claim(claiming)).toEqual({ key, tries: 1, forgiven: 0, isCounted: true })
    expect(await calls.look(due, 10)).toMatchObject({ count: 0, hasInterrupted: true, isEmpty: false })
    expect(await calls.claim(claiming)).toBeUndefined()
    expect(await calls.claim({ ...claiming, isInterrupted: true })).toEqual({
      key,
      tries: 2,
      forgiven: 0,
      isCounted: true,
    })
  })

  test('that failed leaves the call with its reason', async () => {
    const { first, claiming, key } = await deferred()
    await calls.settle(first, { state: 'waiting', pauseMs: 0, reason })
    expect(await rows()).toMatchObject([{ state: 'waiting', tries: 1, begun: false, reason }])
    expect(await calls.find(key)).toMatchObject({ code: reason.code })
    const second = await calls.claim(claiming)
    expect(second).toEqual({ key, tries: 2, forgiven: 0, isCounted: true })
    await calls.settle(second as CallTry, { state: 'failed', reason })
    expect(await rows()).toMatchObject([{ state: 'failed', tries: 2, begun: false }])
    expect(await calls.claim(claiming)).toBeUndefined()
  })

  test('decides nothing once another has begun', async () => {
    const { first, claiming } = await deferred()
    const second = await calls.claim(claiming)
    await calls.settle(first, { state: 'failed', reason })
    expect(await rows()).toMatchObject([{ state: 'waiting', tries: 1, begun: true }])
    expect(await calls.open(first, options)).toBeUndefined()
    await (await taken(second)).rollback()
  })

  test('is claimed by only one of several instances', async () => {
    const { claiming } = await deferred()
    const other = (await testDb.startWithFacts()).facts.calls ?? calls
    const claimed = await Promise.all([calls, other, calls, other].map((one) => one.claim(claiming)))
    expect(claimed.filter((one) => one !== undefined)).toHaveLength(1)
  })
})

test('tables of version 3 that an earlier release made get the table of calls, and keep their version', async () => {
  await testDb.sql('drop table if exists verdict.call')
  const { facts } = await testDb.startWithFacts()
  expect(facts.calls).toBeDefined()
  expect(await testDb.sql('select version from verdict.version')).toEqual([{ version: 3 }])
})

test('a participant runs without deferred calls if the server refuses to create their table', async () => {
  await testDb.sql(`drop table verdict.call;
    create function forbid() returns event_trigger language plpgsql as $$ begin raise exception 'no tables today'; end $$;
    create event trigger no_tables on ddl_command_start when tag in ('CREATE TABLE') execute function forbid()`)
  const { resource: other, facts } = await testDb.startWithFacts()
  await testDb.sql('drop event trigger no_tables')
  expect(facts.calls).toBeUndefined()
  expect(await (await testDb.debited(other, 'a5')).commit({ ...makeNote(), rowAlways: false })).toEqual({
    kind: 'committed',
  })
})
