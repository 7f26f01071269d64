import assert from 'node:assert/strict'
import type { BranchNote, LockWait, LockWaitSource, OpenBranch, Resource } from '@verdict/participant'
import type { TransactionId } from '@verdict/protocol'
import type { Rule } from './rule.ts'
import { type StoreFixture, until } from './store-fixture.ts'

/** Longer than a rule waits for anything, so no wait of these rules ends with a timeout. */
const lockTimeoutMs = 20_000

interface Branch<Session extends object> {
  readonly note: BranchNote
  readonly branch: OpenBranch<Session>
}

/** Rules of the contract for `lockWaits`. A resource without it follows them trivially. */
export const lockWaitRules: readonly Rule[] = [
  rule('lockWaits: nothing is reported while no branch waits', async (fixture, resource, source) => {
    const { branch } = await holding(fixture, resource, 'a')
    assert.equal(await source.read(lockTimeoutMs), undefined, 'without a slow statement, read returns undefined')
    assert.deepEqual((await source.read(0)) ?? [], [])
    await branch.rollback()
  }),
  rule('lockWaits: a waiter names an open holder, until that has ended', async (fixture, resource, source) => {
    const holder = await holding(fixture, resource, 'a')
    const waiter = await waiting(fixture, resource, source)
    assert.deepEqual(holdersOf(waiter.wait, source), [holder.note.id])
    assert.notEqual(waiter.wait.what, '', 'a wait names the locked table or key')
    assert.equal(await source.read(lockTimeoutMs), undefined, 'without a slow statement, read returns undefined')
    await holder.branch.rollback()
    assert.equal(await waiter.ended(), 'continued')
    assert.deepEqual((await source.read(0)) ?? [], [], 'a wait that has ended is not reported')
    await waiter.branch.rollback()
  }),
  rule('lockWaits: a waiter names a prepared holder, until that has ended', async (fixture, resource, source) => {
    const { note, branch } = await holding(fixture, resource, 'a')
    assert.equal((await branch.prepare(note)).kind, 'prepared')
    const waiter = await waiting(fixture, resource, source)
    assert.deepEqual(holdersOf(waiter.wait, source), [note.id])
    assert.equal(await resource.finish(note, 'committed'), 'done')
    assert.equal(await waiter.ended(), 'continued')
    assert.deepEqual((await source.read(0)) ?? [], [], 'a wait that has ended is not reported')
    await waiter.branch.rollback()
  }),
  rule('lockWaits: a holder of another instance is identified while it is open', async (fixture, first, ofFirst) => {
    if (!fixture.store.isShared) return
    const holder = await holding(fixture, first, 'a')
    const second = await fixture.start()
    const ofSecond = fixture.facts.lockWaits
    assert.ok(ofSecond, 'all instances of a store have lockWaits')
    const waiter = await waiting(fixture, second, ofSecond)
    assert.deepEqual(holdersOf(waiter.wait, ofFirst), [holder.note.id])
    assert.deepEqual((await ofFirst.read(0)) ?? [], [], 'an instance reports only the waits of its own branches')
    await holder.branch.rollback()
    for (const blocker of waiter.wait.blockers)
      if ('session' in blocker) assert.equal(ofFirst.ownerOf?.(blocker.session), undefined, 'the branch has ended')
    assert.equal(await waiter.ended(), 'continued')
    await waiter.branch.rollback()
  }),
  rule('lockWaits: rollback of a waiter ends its wait and releases its locks', async (fixture, resource, source) => {
    const holder = await holding(fixture, resource, 'a')
    const waiter = await waiting(fixture, resource, source)
    const rolledBack = waiter.branch.rollback()
    assert.equal(await waiter.ended(), 'failed')
    await rolledBack
    assert.deepEqual((await source.read(0)) ?? [], [], 'a wait that has ended is not reported')
    await fixture.assertFree(resource, 'b')
    await fixture.assertCommitted('b', 'old')
    await fixture.assertLocked(resource, 'a')
    await holder.branch.rollback()
  }),
]

/**
 * Makes a rule that runs on a store in which the keys `a` and `b` exist, because some stores lock a missing key
 * differently.
 */
function rule(
  sentence: string,
  check: <Session extends object>(
    fixture: StoreFixture<Session>,
    resource: Resource<Session>,
    source: LockWaitSource,
  ) => Promise<void>,
): Rule {
  return {
    sentence,
    needs: 'lockWaits',
    async check(fixture, resource) {
      const { lockWaits, store } = fixture.facts
      if (lockWaits === undefined) return
      assert.ok(store, 'a resource with lockWaits identifies its store')
      for (const key of ['a', 'b']) await fixture.committed(resource, key, 'old')
      await check(fixture, resource, lockWaits)
    },
  }
}

/** Opens a branch of a new transaction, and writes the key. */
async function holding<Session extends object>(
  fixture: StoreFixture<Session>,
  resource: Resource<Session>,
  key: string,
): Promise<Branch<Session>> {
  const note = fixture.note()
  const branch = await resource.open({ lockTimeoutMs, id: note.id })
  await fixture.store.write(branch.session, key, 'held')
  return { note, branch }
}

/** Opens a branch that holds `b` and waits for `a`. Resolves once its wait is reported. */
async function waiting<Session extends object>(
  fixture: StoreFixture<Session>,
  resource: Resource<Session>,
  source: LockWaitSource,
): Promise<Branch<Session> & { readonly wait: LockWait; ended(): Promise<string> }> {
  const { note, branch } = await holding(fixture, resource, 'b')
  let state = 'waiting'
  void fixture.store.write(branch.session, 'a', 'new').then(
    () => (state = 'continued'),
    () => (state = 'failed'),
  )
  const read = async (): Promise<readonly LockWait[]> => (await source.read(0)) ?? []
  const [wait, ...others] = await until(read, ({ length }) => length > 0, 'the wait is not reported')
  assert.ok(wait?.waiter === note.id && others.length === 0, 'only the branch that waits is reported')
  const ended = (): Promise<string> =>
    until(
      async () => state,
      (now) => now !== 'waiting',
      'the statement still waits',
    )
  return { note, branch, wait, ended }
}

/** The transactions that block a wait. `source` belongs to the instance of their branches. */
function holdersOf({ blockers }: LockWait, source: LockWaitSource): readonly (TransactionId | undefined)[] {
  const ids = blockers.map((blocker) =>
    'session' in blocker ? source.ownerOf?.(blocker.session) : blocker.transaction,
  )
  return [...new Set(ids)]
}
