import assert from 'node:assert/strict'
import type { BranchNote, CallTry, DeferredCallStore, NewCall, OpenBranch, Resource } from '@verdict/participant'
import { encodePayload } from '@verdict/protocol'
import { deferredCallKey } from '@verdict/protocol/internal'
import { deferred, due, first, rule } from './deferred-call-rules.ts'
import type { Rule } from './rule.ts'
import { type StoreFixture, until } from './store-fixture.ts'

const shortMs = 150

/** Longer than a rule waits for anything, so a wait with this limit does not end with a timeout. */
const longMs = 20_000

/** The attempt of a deferred call, which has become a branch. */
interface Promoted<Session extends object> {
  /** The transaction that has deferred the call. */
  readonly origin: BranchNote
  readonly attempt: CallTry
  /** The transaction that the attempt has become. */
  readonly note: BranchNote
  readonly branch: OpenBranch<Session>
}

/** Rules of the contract for `OpenCall.promote`. A resource without it follows them trivially. */
export const promotionRules: readonly Rule[] = [
  rule('promote: the branch has written, although the operation has not', async (fixture, resource, calls) => {
    const promoted = await promote(fixture, resource, calls)
    if (promoted === undefined) return
    const { branch, note, attempt } = promoted
    assert.notEqual(branch.hasWritten, false, 'hasWritten')
    assert.notEqual(await branch.confirmUnchanged?.(), true, 'confirmUnchanged')
    assert.deepEqual((await branch.endReadOnly?.()) ?? { kind: 'written' }, { kind: 'written' })
    assert.deepEqual(await branch.prepare(note), { kind: 'prepared' })
    assert.equal(await resource.finish(note, 'committed'), 'done')
    assert.equal(await calls.find(attempt.key), undefined, 'the commit has deleted the call')
  }),
  rule(
    'promote: a one-phase commit deletes the call, and stores the work and a row',
    async (fixture, resource, calls) => {
      const promoted = await promote(fixture, resource, calls, 'a')
      if (promoted === undefined) return
      const { branch, note, attempt } = promoted
      await fixture.store.write(branch.session, 'b', 'new')
      const input = encodePayload(null, 'an input')
      const next: NewCall = { key: deferredCallKey(note.id, attempt.key, 1), operation: 'publish', input }
      assert.deepEqual(await branch.commit({ ...note, calls: [next], rowAlways: false }), { kind: 'committed' })
      const restarted = await fixture.crash()
      assert.equal((await fixture.look(restarted, note.id)).state, 'committed')
      for (const key of ['a', 'b']) await fixture.assertCommitted(key, 'new')
      assert.equal(await callsOf(fixture).find(attempt.key), undefined, 'the commit has deleted the call')
      assert.equal((await callsOf(fixture).find(next.key))?.state, 'waiting')
    },
  ),
  rule('promote: a rollback undoes the work, and leaves the call waiting', async (fixture, resource, calls) => {
    const promoted = await promote(fixture, resource, calls, 'a')
    if (promoted === undefined) return
    await assertLocked(calls, promoted)
    await promoted.branch.rollback()
    await fixture.assertNoEffect(resource, 'a')
    await assertWaiting(calls, promoted)
  }),
  ...(['committed', 'aborted'] as const).flatMap((outcome) =>
    [false, true].map((crashes) =>
      rule(
        `promote: a prepared branch keeps the call locked until it is ${outcome}${crashes ? ', after a crash' : ''}`,
        async (fixture, resource, calls) => {
          const promoted = await promote(fixture, resource, calls, 'a')
          if (promoted === undefined) return
          const { branch, note, attempt } = promoted
          assert.equal((await branch.prepare(note)).kind, 'prepared')
          const current = crashes ? await fixture.crash() : resource
          const held = await current.inDoubt(0, 10)
          assert.deepEqual(
            held.map(({ id }) => id),
            [note.id],
            'recovery lists the branch, and does not end it',
          )
          await fixture.assertCommitted('a', undefined)
          await assertLocked(callsOf(fixture), promoted)
          assert.equal(await current.finish(note, outcome), 'done')
          await fixture.assertCommitted('a', outcome === 'committed' ? 'new' : undefined)
          if (outcome === 'aborted') await assertWaiting(callsOf(fixture), promoted)
          else assert.equal(await callsOf(fixture).find(attempt.key), undefined, 'the commit has deleted the call')
        },
      ),
    ),
  ),
  {
    ...rule(
      'promote: the locks and waits of the branch are reported under its id',
      async (fixture, resource, calls) => {
        const { lockWaits } = fixture.facts
        if (lockWaits === undefined) return
        for (const key of ['a', 'b']) await fixture.committed(resource, key, 'old')
        const promoted = await promote(fixture, resource, calls, 'a')
        if (promoted === undefined) return
        const { id } = promoted.note
        const holder = fixture.note().id
        const waiter = fixture.note().id
        const holding = await resource.open({ lockTimeoutMs: longMs, id: holder })
        const waiting = await resource.open({ lockTimeoutMs: longMs, id: waiter })
        await fixture.store.write(holding.session, 'b', 'held')
        const writes = Promise.allSettled([
          fixture.store.write(promoted.branch.session, 'b', 'new'),
          fixture.store.write(waiting.session, 'a', 'newer'),
        ])
        const read = async () => (await lockWaits.read(0)) ?? []
        const waits = await until(read, ({ length }) => length === 2, 'the waits are not reported')
        const edges = waits.flatMap((wait) =>
          wait.blockers.map(
            (one) => `${wait.waiter} ${'session' in one ? lockWaits.ownerOf?.(one.session) : one.transaction}`,
          ),
        )
        for (const branch of [waiting, promoted.branch, holding]) await branch.rollback()
        await writes
        assert.deepEqual(new Set(edges), new Set([`${id} ${holder}`, `${waiter} ${id}`]))
      },
    ),
    needs: 'lockWaits',
  },
]

/**
 * Defers a call, opens it, and promotes it. Returns undefined if the resource cannot.
 * @param key is written before the promotion
 */
async function promote<Session extends object>(
  fixture: StoreFixture<Session>,
  resource: Resource<Session>,
  calls: DeferredCallStore,
  key?: string,
): Promise<Promoted<Session> | undefined> {
  const origin = await deferred(fixture, resource)
  const attempt = first(origin.key)
  const open = await calls.open(attempt, { lockTimeoutMs: longMs, budgetMs: longMs, id: fixture.note().id })
  assert.ok(open, 'the call waits, so an attempt opens it')
  if (open.promote === undefined) {
    await open.rollback()
    return undefined
  }
  if (key !== undefined) await fixture.store.write(open.session as Session, key, 'new')
  const note = fixture.note()
  const branch = open.promote(note.id) as OpenBranch<Session>
  assert.equal(branch.session, open.session, 'the branch keeps the session of the attempt')
  return { origin, attempt, note, branch }
}

function callsOf<Session extends object>({ facts }: StoreFixture<Session>): DeferredCallStore {
  assert.ok(facts.calls, 'all instances of a store have calls')
  return facts.calls
}

async function assertLocked(calls: DeferredCallStore, { origin, attempt }: Promoted<object>): Promise<void> {
  for (const isInterrupted of [false, true])
    assert.equal(await calls.claim({ ...due(origin), isInterrupted, leaseMs: 0 }), undefined, 'a claim skips the call')
  const open = await calls.open(attempt, { lockTimeoutMs: shortMs, budgetMs: longMs })
  await open?.rollback()
  assert.equal(open, undefined, 'no other attempt opens the call')
}

async function assertWaiting(calls: DeferredCallStore, { origin, attempt }: Promoted<object>): Promise<void> {
  const claim = () => calls.claim({ ...due(origin), isInterrupted: false, leaseMs: 0 })
  const claimed = await until(claim, (found) => found !== undefined, 'the call cannot be claimed')
  assert.equal(claimed?.key, attempt.key)
}
