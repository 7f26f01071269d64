import type { BranchNote, CallTry, DeferredCallStore, NewCall, Resource, ResourceFacts } from '@verdict/participant'
import { type CallKey, encodePayload, type GroupId, groupOf, participantName } from '@verdict/protocol'
import { callKey } from '@verdict/protocol/internal'
import type { Pool } from 'mysql2/promise'
import { describe, expect, test } from 'vitest'
import { makeNote } from '../../participant/test/make-note.ts'
import type { MysqlBranch, MysqlSession } from '../src/branch/branch.ts'

/** A started resource on a new database, with a table `entry` of names and values. */
export interface TestDatabase extends AsyncDisposable {
  readonly pool: Pool
  readonly resource: Resource<MysqlSession>
  readonly facts: ResourceFacts
  /** The committed value of a key. */
  value(name: string): Promise<string | undefined>
}

const input = encodePayload({ order: 7 }, 'an input')
const mailer = participantName('mailer')
const options = { lockTimeoutMs: 1_000, budgetMs: 10_000 }

export function callsOf({ facts }: Pick<TestDatabase, 'facts'>): DeferredCallStore {
  if (facts.calls === undefined) throw new Error('the database keeps no deferred calls')
  return facts.calls
}

/** Commits a branch that defers calls, with the keys that the transaction of a note would give them. */
export async function keep(
  { resource }: Pick<TestDatabase, 'resource'>,
  { id }: BranchNote,
  numbers: readonly number[],
  given: Partial<NewCall> = {},
): Promise<readonly CallKey[]> {
  const calls = numbers.map((n) => ({ key: callKey(id, n), operation: 'publish', input, ...given }))
  const branch = await resource.open(options)
  expect(await branch.commit({ ...makeNote(), calls, rowAlways: false })).toEqual({ kind: 'committed' })
  return calls.map(({ key }) => key)
}

export const firstTry = (key: CallKey): CallTry => ({ key, tries: 1, forgiven: 0, isCounted: false })
const claiming = (group: GroupId) => ({
  groups: [group],
  operations: ['publish'],
  isInterrupted: false,
  leaseMs: 9_000,
})
const taking = (group: GroupId) => ({ called: mailer, group, limit: 20, skip: 0, maxBytes: 100_000 })

/** How deferred calls share a server with all else. */
export function describeCalls(kind: 'MySQL' | 'MariaDB', start: () => Promise<TestDatabase>): void {
  describe('deferred calls', () => {
    test('attempts and branches of the relay lock only their own calls', async () => {
      await using own = await start()
      const calls = callsOf(own)
      const note = makeNote()
      const group = groupOf(note.id)
      const [first, second] = await keep(own, note, [2, 4])
      // Of so many the server would rather search the whole table.
      const many = Array.from({ length: 60 }, (_, n) => 100 + n)
      await keep(own, note, many, { called: mailer })
      if (first === undefined || second === undefined) throw new Error('two calls are stored')
      const made = await calls.open(firstTry(first), options)
      const passing = await own.resource.open(options)
      expect(await calls.take(passing.session, taking(group))).toHaveLength(20)
      expect((await passing.prepare(makeNote())).kind).toBe('prepared')
      await keep(own, note, [1, 3, 5, 8])
      const reason = { code: 'down', message: 'no answer', retryable: true }
      expect(await calls.settle(firstTry(second), { state: 'waiting', pauseMs: 0, reason })).toBe(true)
      expect(await calls.find(firstTry(second).key)).toMatchObject({ code: 'down' })
      const other = await own.resource.open(options)
      expect(await calls.take(other.session, taking(group))).toHaveLength(20)
      await other.rollback()
      expect(await made?.commit()).toEqual({ kind: 'committed' })
    })

    test('an attempt is not restarted at another isolation level, which would bring its call back', async () => {
      await using own = await start()
      const note = makeNote()
      await keep(own, note, [1])
      const key = callKey(note.id, 1)
      const made = await callsOf(own).open(firstTry(key), options)
      const { sql } = Object(made).session as MysqlSession
      await expect(sql.query('set transaction isolation level serializable')).rejects.toThrow(
        'the branch has repeatable read',
      )
      expect(await made?.commit()).toEqual({ kind: 'committed' })
      expect(await callsOf(own).find(key)).toBeUndefined()
    })

    test('a call that is gone when a branch wants to take it along leaves no locked gap', async () => {
      await using own = await start()
      const note = makeNote()
      const passing = (await own.resource.open(options)) as MysqlBranch
      expect(await passing.takeCalls([callKey(note.id, 5)])).toEqual([])
      await keep(own, note, [1, 5, 9])
      await passing.rollback()
    })

    test('instances that claim calls at the same time each get a different call', async () => {
      await using own = await start()
      const note = makeNote()
      const stored = await keep(own, note, [1, 2, 3, 4, 5, 6])
      const claim = () => callsOf(own).claim(claiming(groupOf(note.id)))
      const claimed = await Promise.all(Array.from({ length: 8 }, claim))
      expect(new Set(claimed.map((one) => one?.key))).toEqual(new Set([...stored, undefined]))
    })

    test('claims of new calls that share a statement each get their own call, unless it is locked or begun', async () => {
      await using own = await start()
      const calls = callsOf(own)
      const keys = await keep(own, makeNote(), [1, 2, 3, 4])
      const [locked, begun, ...free] = keys as [CallKey, CallKey, ...CallKey[]]
      const running = await calls.open(firstTry(locked), options)
      await calls.claimNew?.(begun, 9_000)
      const claimed = await Promise.all(keys.map(async (key) => await calls.claimNew?.(key, 9_000)))
      expect(claimed).toEqual([undefined, undefined, ...free.map((key) => ({ ...firstTry(key), isCounted: true }))])
      await running?.rollback()
      const [rows] = await own.pool.query('select tries from verdict_call order by call_key')
      expect(rows).toEqual([0, 1, 1, 1].map((tries) => ({ tries })))
    })

    test.runIf(kind === 'MariaDB')(
      'a call that a crash has interrupted between the two steps of its commit is done, once its session has ended',
      async () => {
        await using own = await start()
        const [key] = await keep(own, makeNote(), [1])
        const dying = await own.pool.getConnection()
        const name = `verdict-call_payments_${'a1'.repeat(10)}`
        for (const text of [
          `do get_lock('${name}', 0)`,
          `xa start '${name}'`,
          `delete from verdict_call where call_key = '${key}'`,
          `insert into entry values ('a', 'once')`,
          `xa end '${name}'`,
          `xa prepare '${name}'`,
        ])
          await dying.query(text)
        expect(await own.resource.inDoubt(0, 10)).toEqual([])
        expect(await own.value('a')).toBeUndefined()
        dying.destroy()
        const done = async (): Promise<string | undefined> => {
          await own.resource.inDoubt(0, 10)
          return own.value('a')
        }
        await expect.poll(done).toBe('once')
        expect(await callsOf(own).find(key as CallKey)).toBeUndefined()
      },
    )

    test('tables that an earlier release made get those of calls and schedules, and keep their version', async () => {
      await using own = await start()
      await own.resource.stop()
      await own.pool.query('drop table verdict_call, verdict_schedule')
      const facts = await own.resource.start({ participant: participantName('payments') })
      expect([facts.calls, facts.schedules]).toEqual([expect.any(Object), expect.any(Object)])
      expect((await own.pool.query('select version from verdict_store'))[0]).toEqual([{ version: 1 }])
    })
  })
}

/** What settings of the server and statements of operations do not change about calls. */
export function describeUnusualCalls(start: () => Promise<TestDatabase>): void {
  test('a call arrives as it was deferred, whatever the operation did to its session', async () => {
    await using own = await start()
    const note = makeNote()
    const operation = `tä\\'"`
    const branch = await own.resource.open(options)
    await branch.session.sql.query(`set names latin1, time_zone = '+09:00', sql_mode = ''`)
    await branch.session.sql.query('use information_schema')
    const calls = [{ key: callKey(note.id, 1), operation, input }]
    expect(await branch.commit({ ...note, calls, rowAlways: false })).toEqual({ kind: 'committed' })
    const due = { groups: [groupOf(note.id)], operations: [operation] }
    expect(await callsOf(own).look(due, 10)).toMatchObject({ count: 1 })
    const open = await callsOf(own).open(firstTry(callKey(note.id, 1)), options)
    expect(open).toMatchObject({ operation, input })
    await open?.rollback()
    const typed = `${callKey(note.id, 1)}' or 'a' = 'a` as CallKey
    expect(await callsOf(own).find(typed)).toBeUndefined()
    expect(await callsOf(own).retry([typed], groupOf(note.id))).toBe(0)
  })

  test('a call is not done if the server has rolled it back after a lock time-out that its operation ignored', async () => {
    await using own = await start()
    const [key = '' as CallKey] = await keep(own, makeNote(), [1])
    const insert = `insert into entry values ('a', 'held')`
    const holder = await own.resource.open(options)
    await holder.session.sql.query(insert)
    const open = await callsOf(own).open(firstTry(key), options)
    if (open === undefined) throw new Error('the call waits')
    await (open.session as MysqlSession).sql.query(insert).catch(() => undefined)
    expect(await open.commit()).toMatchObject({ kind: 'refused' })
    await holder.rollback()
    expect(await callsOf(own).find(key)).toMatchObject({ state: 'waiting' })
  })
}
