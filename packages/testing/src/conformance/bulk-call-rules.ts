import assert from 'node:assert/strict'
import type { BulkCallStore, DeferredCallStore, NewCall, Resource } from '@verdict/participant'
import {
  type CallFilter,
  type CallKey,
  encodePayload,
  type GroupId,
  groupOf,
  maxReportedCalls,
  participantName,
  reasonCodes,
} from '@verdict/protocol'
import { callKey, withLabel } from '@verdict/protocol/internal'
import { first, opened, rule } from './deferred-call-rules.ts'
import type { Rule } from './rule.ts'
import type { StoreFixture } from './store-fixture.ts'

const reason = { code: 'discarded', message: 'alice: the address is wrong', retryable: false }
const input = encodePayload({ token: 'secret' }, 'an input')
const undo = encodePayload({ calls: [] }, 'an undo')
const dayMs = 86_400_000
const labels = ['payout 4711', 'Payout 47', 'Größe 支払い 📪', `5% "'\\ \0`]

interface Outbox {
  readonly calls: DeferredCallStore
  readonly bulk: BulkCallStore
  readonly group: GroupId
  /** The key of the nth call, counted from 1. */
  readonly key: (n: number) => CallKey
}

/** A rule for stores that implement `bulk`. It starts with these calls in the outbox. */
function bulkRule(
  title: string,
  overrides: readonly Partial<NewCall>[],
  check: (outbox: Outbox) => Promise<void>,
): Rule {
  return rule(
    title,
    async <Session extends object>(
      fixture: StoreFixture<Session>,
      resource: Resource<Session>,
      calls: DeferredCallStore,
    ) => {
      if (calls.bulk === undefined) return
      const note = fixture.note()
      const key = (n: number): CallKey => callKey(note.id, n)
      const added = overrides.map((call, index) => ({ key: key(index + 1), operation: 'publish', input, ...call }))
      const branch = await fixture.open(resource)
      assert.deepEqual(await branch.commit({ ...note, calls: added, rowAlways: false }), { kind: 'committed' })
      await check({ calls, bulk: calls.bulk, group: groupOf(note.id), key })
    },
  )
}

/** Rules of the contract for the optional methods with which an operator reads and changes many deferred calls. */
export const bulkCallRules: readonly Rule[] = [
  bulkRule(
    'a store that lists the labels of calls finds them by any part, in any case',
    [...labels.map((label) => ({ trace: withLabel(undefined, label) })), {}],
    async ({ calls, bulk, group, key }) => {
      const all = await bulk.search({}, group, 10)
      if (all.every(({ about }) => about === undefined)) return
      assert.deepEqual(
        all.map(({ about }) => about),
        [...labels, undefined],
      )
      assert.equal((await calls.list(group)).calls.find((call) => call.key === key(3))?.about, labels[2])
      assert.ok(await calls.settle(first(key(2)), { state: 'failed', reason }))
      const cases: readonly (readonly [CallFilter, readonly number[]])[] = [
        [{ about: 'PAYOUT 47' }, [1, 2]],
        [{ about: '4711' }, [1]],
        [{ about: 'payout', state: 'failed' }, [2]],
        [{ about: 'GRÖSSE' }, [3]],
        [{ about: '支払' }, [3]],
        [{ about: '%' }, [4]],
        [{ about: `"'\\` }, [4]],
        [{ about: 'refund' }, []],
      ]
      for (const [filter, expected] of cases) {
        const keys = (await bulk.search(filter, group, 10)).map((call) => call.key)
        assert.deepEqual([filter, keys, await bulk.count(filter, group)], [filter, expected.map(key), expected.length])
      }
    },
  ),
  bulkRule(
    'a filter selects only the calls that meet all its conditions',
    [
      { at: new Date(0) },
      { operation: 'Publish', delayMs: dayMs },
      { called: participantName('mailer') },
      { operation: 'größe' },
      {},
      {},
    ],
    async ({ calls, bulk, group, key }) => {
      assert.ok(await calls.claim({ groups: [group], operations: ['größe'], isInterrupted: false, leaseMs: dayMs }))
      assert.ok(await calls.settle(first(key(5)), { state: 'failed', reason }))
      assert.ok(await calls.settle(first(key(6)), { state: 'discarded', reason }))
      const other = `${group}x` as GroupId
      const cases: readonly (readonly [CallFilter, readonly number[], GroupId?])[] = [
        [{}, [1, 2, 3, 4, 5]],
        [{ state: 'waiting' }, [1, 2, 3, 4]],
        [{ state: 'started' }, [4]],
        [{ state: 'failed' }, [5]],
        [{ state: 'discarded' }, [6]],
        [{ operation: 'publish' }, [1, 5]],
        [{ operation: 'publish ' }, []],
        [{ operation: 'größe' }, [4]],
        [{ operation: 'mailer.publish' }, [3]],
        [{ operation: 'publish', state: 'waiting', isForeign: false }, [1]],
        [{ dueForMs: dayMs }, [1]],
        [{ isForeign: true }, []],
        [{ isForeign: false }, [], other],
        [{ isForeign: true, state: 'failed' }, [5], other],
      ]
      for (const [filter, expected, requestGroup = group] of cases) {
        const found = (await bulk.search(filter, requestGroup, 10)).map((call) => call.key)
        assert.deepEqual(
          [filter, found, await bulk.count(filter, requestGroup)],
          [filter, expected.map(key), expected.length],
        )
      }
      for (const listed of [await bulk.search({}, group, 10), (await calls.list(group)).calls]) {
        const call = (n: number) => listed.find((one) => one.key === key(n))
        assert.deepEqual([call(1)?.called, call(3)?.called, call(5)?.reason], [undefined, 'mailer', reason.message])
        assert.deepEqual([call(1)?.isBegun ?? false, call(4)?.isBegun], [false, true])
      }
    },
  ),
  bulkRule(
    'failed calls do not hide waiting ones, and pages have each call once while calls change',
    Array.from({ length: maxReportedCalls + 2 }, () => ({})),
    async ({ calls, bulk, group, key }) => {
      const keys = Array.from({ length: maxReportedCalls + 2 }, (_, index) => key(index + 1))
      await bulk.stop(keys.slice(1), reason)
      const { calls: listed } = await calls.list(group)
      assert.deepEqual([listed.length, listed[0]?.state, listed.at(-1)?.key], [maxReportedCalls, 'failed', key(1)])
      const seen: CallKey[] = []
      while (seen.length <= keys.length) {
        const page = (await bulk.search({}, group, 9, seen.at(-1))).map((call) => call.key)
        if (page.length === 0) break
        assert.equal(page.length, Math.min(9, keys.length - seen.length))
        seen.push(...page)
        await calls.retry(page, group)
      }
      assert.deepEqual(seen, keys.toSorted())
    },
  ),
  bulkRule(
    'a batch stops only the named calls that are waiting and not running',
    [{ at: new Date(0) }, {}, {}, {}],
    async ({ calls, bulk, group, key }) => {
      const running = await opened(calls, first(key(2)))
      assert.ok(await calls.settle(first(key(3)), { state: 'discarded', reason }))
      assert.deepEqual(await bulk.stop([1, 2, 3, 9].map(key), reason), [key(1)])
      await running.rollback()
      const states = await Promise.all([1, 2, 3, 4].map(async (n) => (await calls.find(key(n)))?.state))
      assert.deepEqual(states, ['failed', 'waiting', 'discarded', 'waiting'])
      assert.equal(await calls.open(first(key(1)), { lockTimeoutMs: 150 }), undefined)
      const [stopped] = await bulk.search({ state: 'failed', dueForMs: dayMs }, group, 10)
      assert.deepEqual([stopped?.key, stopped?.tries, stopped?.reason], [key(1), 0, reason.message])
    },
  ),
  bulkRule(
    'a batch discards only the named calls that have failed and are not being undone',
    [{}, {}, {}, {}],
    async ({ calls, bulk, key }) => {
      await bulk.stop([1, 3, 4].map(key), reason)
      const found = await calls.find(key(3))
      assert.ok(found)
      const undoing = await opened(calls, found.last)
      assert.deepEqual(await bulk.discard([1, 2, 3, 9].map(key), { ...reason, message: 'bob' }), [key(1)])
      await undoing.rollback()
      const states = await Promise.all([1, 2, 3, 4].map(async (n) => (await calls.find(key(n)))?.state))
      assert.deepEqual(states, ['discarded', 'waiting', 'failed', 'failed'])
      assert.equal((await calls.find(key(1)))?.reason, 'bob')
    },
  ),
  bulkRule(
    'a batch keeps the last error of each call beside the note',
    [{}, {}],
    async ({ calls, bulk, group, key }) => {
      const error = { code: 'operation-failed', message: 'SMTP "451" für zoë', retryable: true }
      assert.ok(await calls.settle(first(key(1)), { state: 'waiting', pauseMs: dayMs, reason: error }))
      if ((await bulk.search({}, group, 1))[0]?.code === undefined) return // listing the code is optional
      for (const how of ['stop', 'discard'] as const) {
        await bulk[how]([key(1), key(2)], { code: reasonCodes.operatorAborted, message: how, retryable: false })
        const [failed, untried] = await Promise.all([calls.find(key(1)), calls.find(key(2))])
        assert.deepEqual([failed?.reason, failed?.lastError, untried?.lastError], [how, error.message, undefined])
      }
    },
  ),
  bulkRule(
    'discarding a call deletes its input and its compensation, and stopping it does not',
    [{ undo }, { undo }, { undo }],
    async ({ calls, bulk, group, key }) => {
      const keys = [key(1), key(2)]
      await bulk.stop([...keys, key(3)], reason)
      const found = await calls.find(key(1))
      assert.ok(found)
      assert.ok(await calls.settle(found.last, { state: 'discarded', reason }))
      // `discard` would also return a discarded call that still had its input.
      assert.deepEqual(await bulk.discard(keys, reason), [key(2)])
      assert.deepEqual(await bulk.discard(keys, reason), [])
      for (const one of keys) assert.equal((await calls.find(one))?.undo, undefined)
      assert.equal(await calls.retry([...keys, key(3)], group), 1)
      const stored = await opened(calls, first(key(3)))
      await stored.rollback()
      assert.deepEqual(
        [new Uint8Array(stored.input), new Uint8Array(stored.undo ?? [])],
        [new Uint8Array(input), new Uint8Array(undo)],
      )
    },
  ),
]
