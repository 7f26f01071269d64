import assert from 'node:assert/strict'
import type {
  BranchNote,
  CallTry,
  DeferredCallStore,
  DueOptions,
  NewCall,
  OpenCall,
  Resource,
} from '@verdict/participant'
import { type CallKey, encodePayload, groupOf } from '@verdict/protocol'
import { callKey, deferredCallKey } from '@verdict/protocol/internal'
import type { Rule } from './rule.ts'
import type { StoreFixture } from './store-fixture.ts'

const options = { lockTimeoutMs: 150, budgetMs: 10_000 }
const reason = { code: 'down', message: 'no answer', retryable: true }
const input = encodePayload({ order: 7 }, 'an input')

/** A note of a branch that defers one call. */
function deferring<Session extends object>(
  fixture: StoreFixture<Session>,
  overrides: Pick<NewCall, 'at' | 'undo'> = {},
): BranchNote & { readonly key: CallKey } {
  const note = fixture.note()
  const key = callKey(note.id, 1)
  return { ...note, key, calls: [{ key, operation: 'publish', input, ...overrides }] }
}

/** The calls that are due, as an instance of the note's group finds them. */
export const due = ({ id }: BranchNote): DueOptions => ({ groups: [groupOf(id)], operations: ['publish'] })

export const first = (key: CallKey): CallTry => ({ key, tries: 1, forgiven: 0, isCounted: false })

export async function assertDue(
  calls: DeferredCallStore,
  note: BranchNote,
  count: number,
  { hasInterrupted = false, ...options }: Partial<DueOptions> & { readonly hasInterrupted?: boolean } = {},
): Promise<void> {
  const { isEmpty, ...found } = await calls.look({ ...due(note), ...options }, 10)
  assert.deepEqual([found.count, found.hasInterrupted], [count, hasInterrupted])
  assert.ok(!isEmpty || (count === 0 && !hasInterrupted), 'a store with a call is not empty')
}

export async function opened(calls: DeferredCallStore, of: CallTry): Promise<OpenCall> {
  const open = await calls.open(of, options)
  assert.ok(open, 'the call waits, so a try opens it')
  return open
}

/** Commits a branch that defers a call, and has done nothing else. */
export async function deferred<Session extends object>(
  fixture: StoreFixture<Session>,
  resource: Resource<Session>,
  overrides: Pick<NewCall, 'undo'> = {},
): Promise<BranchNote & { readonly key: CallKey }> {
  const note = deferring(fixture, overrides)
  const branch = await fixture.open(resource)
  assert.deepEqual(await branch.commit({ ...note, rowAlways: false }), { kind: 'committed' })
  return note
}

type Check = <Session extends object>(
  fixture: StoreFixture<Session>,
  resource: Resource<Session>,
  calls: DeferredCallStore,
) => Promise<void>

/** A rule for deferred calls, which are optional for a resource. */
export function rule(title: string, check: Check): Rule {
  return {
    sentence: title,
    needs: 'calls',
    async check(fixture, resource) {
      const { calls } = fixture.facts
      if (calls !== undefined) await check(fixture, resource, calls)
    },
  }
}

/** Rules of the contract for deferred calls. */
export const deferredCallRules: readonly Rule[] = [
  ...(['committed', 'aborted'] as const).map((outcome) =>
    rule(`deferred calls of a prepared branch that is ${outcome}, after a crash`, async (fixture, resource, calls) => {
      const note = deferring(fixture, { at: new Date(0) })
      assert.equal((await (await fixture.open(resource)).prepare(note)).kind, 'prepared')
      await assertDue(calls, note, 0)
      const restarted = await fixture.crash()
      assert.equal(await restarted.finish(note, outcome), 'done')
      assert.ok(fixture.facts.calls)
      await assertDue(fixture.facts.calls, note, outcome === 'committed' ? 1 : 0)
    }),
  ),
  rule(
    'a deferred call of a one-phase commit: it exists, though the branch did nothing else',
    async (fixture, resource) => {
      const note = await deferred(fixture, resource)
      await fixture.crash()
      const { calls } = fixture.facts
      assert.ok(calls)
      await assertDue(calls, note, 1)
      await assertDue(calls, note, 0, { groups: [] }) // a call of another group
      await assertDue(calls, note, 0, { operations: [] }) // an operation that is not known
      assert.equal((await calls.look({ groups: [], operations: [] }, 10)).isEmpty, false)
    },
  ),
  rule('a deferred call is deleted with what its operation did, in one step', async (fixture, resource, calls) => {
    const note = await deferred(fixture, resource)
    const undone = await opened(calls, first(note.key))
    assert.deepEqual([undone.operation, new Uint8Array(undone.input)], ['publish', new Uint8Array(input)])
    await fixture.store.write(undone.session as never, 'a', 'new')
    await undone.rollback()
    await fixture.assertCommitted('a', undefined)
    const done = await opened(calls, first(note.key))
    assert.equal(await calls.open(first(note.key), options), undefined, 'another try has the call')
    await fixture.store.write(done.session as never, 'a', 'new')
    assert.deepEqual(await done.commit(), { kind: 'committed' })
    await done.rollback()
    await fixture.assertCommitted('a', 'new')
    assert.equal(await calls.open(first(note.key), options), undefined, 'the call is done')
  }),
  rule(
    'what a deferred call has deferred exists once that is done, after a crash',
    async (fixture, resource, calls) => {
      const note = await deferred(fixture, resource)
      const next: NewCall = { key: deferredCallKey(note.id, note.key, 1), operation: 'publish', input }
      const undone = await opened(calls, first(note.key))
      await undone.rollback()
      const done = await opened(calls, first(note.key))
      assert.deepEqual(await done.commit([next]), { kind: 'committed' })
      await fixture.crash()
      assert.ok(fixture.facts.calls)
      await assertDue(fixture.facts.calls, note, 1)
      const open = await opened(fixture.facts.calls, first(next.key))
      assert.deepEqual(await open.commit(), { kind: 'committed' })
      await assertDue(fixture.facts.calls, note, 0)
    },
  ),
  rule(
    'a try is counted before it begins, and one without an end is told from the others',
    async (fixture, resource) => {
      const note = await deferred(fixture, resource)
      const claiming = { ...due(note), isInterrupted: false, leaseMs: 0 }
      assert.deepEqual(await fixture.facts.calls?.claim(claiming), { ...first(note.key), isCounted: true })
      await fixture.crash()
      const { calls } = fixture.facts
      assert.ok(calls)
      await assertDue(calls, note, 0, { hasInterrupted: true })
      assert.equal(await calls.claim(claiming), undefined)
      assert.equal((await calls.claim({ ...claiming, isInterrupted: true }))?.tries, 2)
    },
  ),
  rule('a try that failed decides nothing once another has begun', async (fixture, resource, calls) => {
    const note = await deferred(fixture, resource)
    const claiming = { ...due(note), isInterrupted: false, leaseMs: 0 }
    const second = await calls.claim(claiming)
    assert.ok(second)
    await calls.settle(first(note.key), { state: 'failed', reason })
    assert.equal(await calls.open(first(note.key), options), undefined)
    const open = await opened(calls, second)
    await calls.settle(second, { state: 'failed', reason })
    assert.deepEqual(await open.commit(), { kind: 'committed' })
  }),
  rule('a call fails for good with any text in its reason', async (fixture, resource, calls) => {
    const note = await deferred(fixture, resource)
    const message = 'a binary reply: \0, cut inside of a character: \ud83d'
    await calls.settle(first(note.key), { state: 'failed', reason: { ...reason, message } })
    const { failed, calls: listed } = await calls.list(groupOf(note.id))
    assert.equal(failed, 1)
    assert.match(listed[0]?.reason ?? '', /^a binary reply: ., cut inside of a character: .$/s)
  }),
  rule('a call that failed waits for an operator, and is tried again then', async (fixture, resource, calls) => {
    const note = await deferred(fixture, resource)
    const group = groupOf(note.id)
    await calls.settle(first(note.key), { state: 'failed', reason })
    await assertDue(calls, note, 0)
    const { failed, calls: listed } = await calls.list(group)
    assert.equal(failed, 1)
    assert.equal((await calls.look(due(note), 10)).failed, 1)
    assert.deepEqual(
      { code: reason.code, ...listed[0], due: undefined }, // the code is optional
      {
        code: reason.code,
        key: note.key,
        operation: 'publish',
        state: 'failed',
        tries: 1,
        due: undefined,
        group,
        reason: reason.message,
      },
    )
    assert.equal(await calls.retry('foreign', group), 0)
    assert.equal(await calls.retry('failed', group), 1)
    await assertDue(calls, note, 1)
    const again = await calls.claim({ ...due(note), isInterrupted: false, leaseMs: 0 })
    assert.deepEqual(again, { key: note.key, tries: 2, forgiven: 1, isCounted: true })
  }),
  rule('a call that is postponed keeps its attempts', async (fixture, resource, calls) => {
    const note = await deferred(fixture, resource)
    for (const tries of [1, 2]) {
      const claim = await calls.claim({ ...due(note), isInterrupted: false, leaseMs: 60_000 })
      assert.deepEqual(claim, { key: note.key, tries, forgiven: tries - 1, isCounted: true })
      assert.equal(await calls.settle(claim, { state: 'waiting', pauseMs: 0, reason, isPostponed: true }), true)
      assert.equal((await calls.find(note.key))?.tries, 0)
    }
  }),
]
