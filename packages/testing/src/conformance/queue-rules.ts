import assert from 'node:assert/strict'
import type { CallTry, DeferredCallStore, DueOptions, NewCall, OpenCall, Resource } from '@verdict/participant'
import { type CallKey, encodePayload, type GroupId } from '@verdict/protocol'
import { callKey } from '@verdict/protocol/internal'
import { timers } from '@verdict/runtime'
import { first, opened, rule } from './deferred-call-rules.ts'
import type { Rule } from './rule.ts'
import type { StoreFixture } from './store-fixture.ts'

const input = encodePayload({ order: 7 }, 'an input')
const reason = { code: 'down', message: 'no answer', retryable: true }
const hourMs = 3_600_000

/** The limit of each poll. */
const limit = 10

/**
 * The size of a backlog. It is far more than a poll counts, so a store that reads only the first rows of its table
 * misses the other calls.
 */
const backlog = 500

type Terms = Pick<NewCall, 'operation' | 'at' | 'leaseMs'>

/** Commits a branch of the fixture's group that defers these calls, and returns their keys. */
async function store<Session extends object>(
  fixture: StoreFixture<Session>,
  resource: Resource<Session>,
  terms: readonly Terms[],
): Promise<readonly CallKey[]> {
  const note = fixture.aged(1)
  const calls = terms.map((one, index) => ({ key: callKey(note.id, index + 1), input, ...one }))
  const branch = await fixture.open(resource)
  assert.deepEqual(await branch.commit({ ...note, calls, rowAlways: false }), { kind: 'committed' })
  return calls.map(({ key }) => key)
}

/** Like `store`, for one call. */
async function storeOne<Session extends object>(
  fixture: StoreFixture<Session>,
  resource: Resource<Session>,
  terms: Terms,
): Promise<CallKey> {
  const [key] = await store(fixture, resource, [terms])
  assert.ok(key)
  return key
}

const times = (count: number, terms: Terms): readonly Terms[] => Array.from({ length: count }, () => terms)

const hoursAgo = (hours: number): Date => new Date(timers.wallMs() - hours * hourMs)

const only = (group: GroupId, ...operations: string[]): DueOptions => ({ groups: [group], operations })

/** Polls, and returns the queue of one operation. */
async function queueOf(calls: DeferredCallStore, dueOptions: DueOptions, operation: string) {
  const { queues = [] } = await calls.look(dueOptions, limit)
  const found = queues.filter((queue) => queue.operation === operation)
  assert.ok(found.length <= 1, `a poll lists the queue of ${operation} once`)
  return found[0]
}

function claim(calls: DeferredCallStore, dueOptions: DueOptions, leaseMs = hourMs): Promise<CallTry | undefined> {
  return calls.claim({ ...dueOptions, isInterrupted: false, leaseMs })
}

/** A rule that applies only to a store whose polls return `queues`. */
const queueRule: typeof rule = (title, check) =>
  rule(title, async (fixture, resource, calls) => {
    const { queues } = await calls.look(only(fixture.group, 'mail'), limit)
    if (queues !== undefined) await check(fixture, resource, calls)
  })

/** A rule that applies only to a store that has `claimNew`. */
const claimNewRule: typeof rule = (title, check) =>
  rule(title, async (fixture, resource, calls) => {
    if (calls.claimNew !== undefined) await check(fixture, resource, calls)
  })

/** Rules that keep the deferred calls of one operation from delaying or repeating those of another. */
export const queueRules: readonly Rule[] = [
  queueRule(
    'a poll reports the due calls and the earliest call of each operation',
    async (fixture, resource, calls) => {
      const { group } = fixture
      const [, oldest, future, removed, failed] = await store(fixture, resource, [
        { operation: 'mail', at: hoursAgo(1) },
        { operation: 'mail', at: hoursAgo(3) },
        { operation: 'remind', at: hoursAgo(-2) },
        { operation: 'removed', at: hoursAgo(2) },
        { operation: 'charge' },
      ])
      assert.ok(failed)
      assert.equal(await calls.settle(first(failed), { state: 'failed', reason }), true)
      const { queues = [] } = await calls.look(only(group, 'mail', 'remind', 'charge'), limit)
      const found = queues.flatMap(({ operation, group: of, count, first: earliest, interrupted }) => {
        assert.deepEqual([of, interrupted], [group, undefined])
        return count === 0 && earliest === undefined
          ? []
          : [[operation, [count, earliest?.key, Math.round((earliest?.dueForMs ?? 0) / hourMs)]]]
      })
      assert.deepEqual(Object.fromEntries(found), {
        mail: [2, oldest, 3],
        remind: [0, future, -2],
        removed: [0, removed, 2],
      })
      const foreign = await queueOf(calls, { groups: [], operations: ['mail'] }, 'mail')
      assert.deepEqual(
        [foreign?.group, foreign?.count],
        [group, 0],
        'calls of another group are listed, but not counted',
      )
    },
  ),
  queueRule('a poll reports an interrupted call in the queue of its operation', async (fixture, resource, calls) => {
    const { group } = fixture
    const [crashed, next] = await store(fixture, resource, [
      { operation: 'mail', at: hoursAgo(2) },
      { operation: 'mail', at: hoursAgo(1) },
      { operation: 'charge' },
    ])
    assert.equal((await claim(calls, only(group, 'mail'), 0))?.key, crashed)
    assert.ok(await claim(calls, only(group, 'charge')))
    const dueOptions = only(group, 'mail', 'charge')
    const mail = await queueOf(calls, dueOptions, 'mail')
    assert.deepEqual([mail?.count, mail?.first?.key, mail?.interrupted], [1, next, { key: crashed, tries: 1 }])
    const charge = await queueOf(calls, dueOptions, 'charge')
    assert.deepEqual(
      [charge?.count ?? 0, charge?.interrupted],
      [0, undefined],
      'a call is not interrupted during its lease',
    )
  }),
  queueRule('a large backlog of other operations does not hide a due call', async (fixture, resource, calls) => {
    const { group } = fixture
    await store(fixture, resource, [
      ...times(backlog, { operation: 'hang', at: hoursAgo(2) }),
      ...times(backlog, { operation: 'charge', at: hoursAgo(-1) }),
      // More operations than a poll lists, with names that sort before the others.
      ...times(2 * limit, { operation: '' }).map((_, n) => ({ operation: `abandoned${n}`, at: hoursAgo(3) })),
    ])
    const key = await storeOne(fixture, resource, { operation: 'charge' })
    const dueOptions = only(group, 'hang', 'charge')
    assert.equal((await queueOf(calls, dueOptions, 'hang'))?.count, limit)
    const charge = await queueOf(calls, dueOptions, 'charge')
    assert.deepEqual([charge?.count, charge?.first?.key], [1, key])
    const { queues = [] } = await calls.look(dueOptions, limit)
    assert.ok(queues.length <= 2 + limit, `a poll with a limit of ${limit} lists ${queues.length - 2} other queues`)
    assert.equal((await claim(calls, only(group, 'charge')))?.key, key)
    assert.equal(await claim(calls, only(group, 'charge')), undefined)
  }),
  queueRule('a call whose handler hangs does not block other calls', async (fixture, resource, calls) => {
    const { group } = fixture
    await storeOne(fixture, resource, { operation: 'hang', at: hoursAgo(1) })
    const stuck = await claim(calls, only(group, 'hang'), 0)
    assert.ok(stuck)
    const hanging = await opened(calls, stuck)
    try {
      for (const operation of ['charge', 'hang']) {
        const key = await storeOne(fixture, resource, { operation })
        assert.equal((await queueOf(calls, only(group, 'hang', 'charge'), operation))?.count, 1)
        const of = await claim(calls, only(group, operation))
        assert.ok(of?.key === key, `the next call of ${operation} is claimed`)
        assert.deepEqual(await (await opened(calls, of)).commit(), { kind: 'committed' })
      }
      const again = await calls.claim({ ...only(group, 'hang'), isInterrupted: true, leaseMs: 0 })
      assert.equal(again, undefined, 'a running call is not claimed, even after its lease')
    } finally {
      await hanging.rollback()
    }
  }),
  queueRule(
    'concurrent claims each get a different call while enough calls are due',
    async (fixture, resource, calls) => {
      const keys = await store(fixture, resource, times(4, { operation: 'mail' }))
      const claimed = await Promise.all(keys.map(() => claim(calls, only(fixture.group, 'mail'))))
      assert.deepEqual(new Set(claimed.map((of) => of?.key)), new Set(keys))
    },
  ),
  claimNewRule(
    'claimNew counts the first attempt of a call durably, through a crash',
    async (fixture, resource, calls) => {
      const key = await storeOne(fixture, resource, { operation: 'mail', leaseMs: hourMs })
      assert.deepEqual(await calls.claimNew?.(key, 0), { ...first(key), isCounted: true })
      await fixture.crash()
      const restarted = fixture.facts.calls
      assert.ok(restarted)
      assert.equal(await restarted.claimNew?.(key, 0), undefined, 'the call has had an attempt')
      const second = await restarted.claim({ ...only(fixture.group, 'mail'), isInterrupted: true, leaseMs: 0 })
      assert.deepEqual([second?.key, second?.tries], [key, 2])
    },
  ),
  claimNewRule(
    'claimNew hides a call, and claims only one that waits for its first attempt',
    async (fixture, resource, calls) => {
      const [key, locked, retried, stopped] = await store(fixture, resource, times(4, { operation: 'mail' }))
      assert.ok(key && locked && retried && stopped)
      const open = await opened(calls, first(locked))
      assert.equal(await calls.claimNew?.(locked, 0), undefined, 'another attempt has locked the call')
      assert.deepEqual(await open.commit(), { kind: 'committed' })
      assert.equal(await calls.claimNew?.(locked, 0), undefined, 'the call is done')
      await calls.settle(first(retried), { state: 'waiting', pauseMs: hourMs, reason })
      assert.equal(await calls.claimNew?.(retried, 0), undefined, 'the call has had an attempt')
      await calls.settle(first(stopped), { state: 'failed', reason, isStopped: true })
      assert.equal(await calls.claimNew?.(stopped, 0), undefined, 'an operator has stopped the call')
      const claims = await Promise.all([calls.claimNew?.(key, hourMs), calls.claimNew?.(key, hourMs)])
      const [of, ...others] = claims.filter((one) => one !== undefined)
      assert.ok(of && others.length === 0, 'one of two concurrent claims gets the call')
      const { count, hasInterrupted } = await calls.look(only(fixture.group, 'mail'), limit)
      assert.deepEqual([count, hasInterrupted], [0, false], 'a poll does not find the call during its lease')
      assert.deepEqual(await (await opened(calls, of)).commit(), { kind: 'committed' })
    },
  ),
  ...(['repeatable read', 'serializable'] as const).map((level) =>
    rule(`concurrent calls all commit if the default isolation level is ${level}`, async (fixture) => {
      if (fixture.store.setDefaultIsolation === undefined) return
      await fixture.stop()
      await fixture.store.setDefaultIsolation(level)
      await runConcurrently(fixture, await fixture.start())
    }),
  ),
]

/**
 * Keeps several calls open while new ones are stored, claimed and failed. No handler uses the database, so any conflict
 * comes from the store itself.
 */
async function runConcurrently<Session extends object>(
  fixture: StoreFixture<Session>,
  resource: Resource<Session>,
): Promise<void> {
  const { calls } = fixture.facts
  assert.ok(calls)
  const dueOptions = only(fixture.group, 'mail')
  const running: OpenCall[] = []
  const commitOldest = async (): Promise<void> => {
    const next = { key: callKey(fixture.aged(1).id, 1), operation: 'follow', input }
    assert.deepEqual(await running.shift()?.commit([next]), { kind: 'committed' })
  }
  try {
    for (let round = 0; round < 12; round += 1) {
      const [key, failing] = await store(fixture, resource, [{ operation: 'mail' }, { operation: 'fail' }])
      assert.ok(key && failing)
      await calls.look(dueOptions, limit)
      const of: CallTry | undefined =
        round % 2 === 0 && calls.claimNew ? await calls.claimNew(key, hourMs) : await claim(calls, dueOptions)
      assert.ok(of?.key === key, 'the new call is claimed')
      running.push(await opened(calls, of))
      assert.equal(await calls.settle(first(failing), { state: 'waiting', pauseMs: hourMs, reason }), true)
      if (running.length === 4) await commitOldest()
    }
    while (running.length > 0) await commitOldest()
  } finally {
    await Promise.all(running.map((open) => open.rollback()))
  }
}
