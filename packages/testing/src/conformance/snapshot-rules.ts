import assert from 'node:assert/strict'
import type { BranchSnapshot, CommitResult, OpenBranch, Resource, SnapshotFacts } from '@verdict/participant'
import { groupOf } from '@verdict/protocol'
import { processClock, sleep } from '@verdict/runtime/internal'
import type { Rule } from './rule.ts'
import { type StoreFixture, until } from './store-fixture.ts'

/** Longer than a rule waits for anything, so neither a gate nor a wait for it ends with a timeout. */
const longMs = 20_000

/** The time limit of a gate that is meant to open by itself. */
const shortMs = 250

/** Several times as long as a commit takes that nothing delays. */
const commitMs = 60

const pauseStepMs = 5

const steps = ['join', 'close', 'pin', 'reopen'] as const

interface Snapshot<Session extends object> {
  readonly branch: OpenBranch<Session>
  readonly steps: BranchSnapshot
  /** Undefined before `reopen`. */
  readonly facts: SnapshotFacts | undefined
  read(key: string): Promise<string | undefined>
}

/** Rules of the contract for `snapshot`. A resource without it follows them trivially. */
export const snapshotRules: readonly Rule[] = [
  rule('snapshot: shows the commits before the pin, and none after it', async (fixture, reader, writer) => {
    await fixture.committed(writer, 'a', 'old')
    const before = await fixture.prepared(writer, 'b', 'old')
    const after = await fixture.prepared(writer, 'c', 'new')
    const snapshot = await snapshotUpTo('join', fixture, reader)
    await fixture.committed(writer, 'd', 'old')
    await snapshot.steps.close(longMs)
    assert.equal(await writer.finish(before, 'committed'), 'done')
    await snapshot.steps.pin()
    assert.equal(await writer.finish(after, 'committed'), 'done')
    await snapshot.steps.reopen()
    await fixture.committed(writer, 'a', 'new')
    const seen = []
    for (const key of ['a', 'b', 'c', 'd']) seen.push(await snapshot.read(key))
    assert.deepEqual(seen, ['old', 'old', undefined, 'old'])
    await fixture.committed(writer, 'b', 'new')
    assert.equal(await snapshot.read('b'), 'old', 'a read takes no lock, and is repeatable')
    await snapshot.branch.rollback()
  }),
  rule('snapshot: open and prepared branches are invisible, and block no read', async (fixture, reader, writer) => {
    for (const key of ['a', 'b']) await fixture.committed(writer, key, 'old')
    const note = await fixture.prepared(writer, 'a', 'new')
    const open = await fixture.written(writer, 'b', 'new')
    const snapshot = await snapshotUpTo('reopen', fixture, reader)
    assert.deepEqual([await snapshot.read('a'), await snapshot.read('b')], ['old', 'old'])
    assert.equal(await writer.finish(note, 'committed'), 'done')
    assert.equal(await snapshot.read('a'), 'old')
    await Promise.all([open.rollback(), snapshot.branch.rollback()])
  }),
  rule('snapshot: refuses writes and row locks', async (fixture, reader, writer) => {
    const { store } = fixture
    await fixture.committed(writer, 'a', 'old')
    for (const use of ['write', 'readForUpdate'] as const) {
      if (store[use] === undefined) continue
      const { branch } = await snapshotUpTo('reopen', fixture, reader)
      await assert.rejects(async () => store[use]?.(branch.session, 'a', 'new'), `${use} is refused`)
      await fixture.assertFree(writer, 'a')
      await branch.rollback()
    }
    await fixture.assertCommitted('a', 'old')
  }),
  rule('snapshot: the gate delays a one-phase commit, and does not abort it', async (fixture, reader, writer) => {
    const commit = await readyToCommit(fixture, writer, 'a')
    const snapshot = await snapshotUpTo('close', fixture, reader)
    const committed = commit()
    for (const step of ['pin', 'reopen'] as const) {
      assert.equal(await Promise.race([committed, pause(commitMs)]), undefined, `the commit waits before ${step}`)
      await fixture.assertCommitted('a', undefined)
      await snapshot.steps[step]()
    }
    await assertCommits(committed)
    assert.equal(await snapshot.read('a'), undefined)
    await snapshot.branch.rollback()
  }),
  rule('snapshot: close waits for the one-phase commits that are in progress', async (fixture, reader, writer) => {
    // Each round closes the gate at another point of the commit.
    for (const leadMs of [0, 1, 2, 3, 5, 8]) {
      const key = `after ${leadMs} ms`
      const commit = await readyToCommit(fixture, writer, key)
      const snapshot = await snapshotUpTo('join', fixture, reader)
      const committed = commit()
      if (leadMs > 0) await pause(leadMs)
      await snapshot.steps.close(longMs)
      const atClose = await fixture.store.committed(key)
      await snapshot.steps.pin()
      await Promise.race([committed, pause(commitMs / 2)])
      assert.equal(await fixture.store.committed(key), atClose, 'no commit becomes visible while the gate is closed')
      await snapshot.steps.reopen()
      await assertCommits(committed)
      assert.equal(await snapshot.read(key), atClose)
      await snapshot.branch.rollback()
    }
  }),
  rule('snapshot: branches are prepared and finished while the gate is closed', async (fixture, reader, writer) => {
    const snapshot = await snapshotUpTo('close', fixture, reader)
    for (const outcome of ['committed', 'aborted'] as const)
      assert.equal(await writer.finish(await fixture.prepared(writer, outcome, 'new'), outcome), 'done')
    await snapshot.steps.pin()
    await snapshot.steps.reopen()
    assert.deepEqual([await snapshot.read('committed'), await snapshot.read('aborted')], ['new', undefined])
    await snapshot.branch.rollback()
  }),
  rule('snapshot: the gate opens by itself, and reopen then throws', async (fixture, reader, writer) => {
    for (const last of ['close', 'pin'] as const) {
      const commit = await readyToCommit(fixture, writer, last)
      const { branch, steps } = await snapshotUpTo('join', fixture, reader)
      await steps.close(shortMs)
      // On a slow machine the gate may time out before the pin.
      const isAlive = last === 'close' || (await succeeds(steps.pin()))
      await assertCommits(commit())
      const isPinned = last === 'close' ? await succeeds(steps.pin()) : isAlive
      if (isPinned) await assert.rejects(steps.reopen(), `the gate has opened after ${last}`)
      await branch.rollback()
    }
  }),
  rule('snapshot: rollback after any step opens the gate, and leaves no state', async (fixture, reader, writer) => {
    for (const last of steps) {
      const commit = await readyToCommit(fixture, writer, last)
      const { branch } = await snapshotUpTo(last, fixture, reader)
      const committed = commit()
      await branch.rollback()
      await assertCommits(committed)
      await fixture.committed(reader, last, 'written by the next branch')
    }
  }),
  rule('snapshot: rollback during any step opens the gate', async (fixture, reader, writer) => {
    for (const [last, running] of [
      ['join', 'close'],
      ['close', 'pin'],
      ['pin', 'reopen'],
    ] as const) {
      const commit = await readyToCommit(fixture, writer, last)
      const { branch, steps } = await snapshotUpTo(last, fixture, reader)
      await Promise.all([succeeds(steps[running](longMs)), branch.rollback()])
      await assertCommits(commit())
    }
  }),
  rule('snapshot: reopen reports the groups that have committed rows', async (fixture, reader, writer) => {
    const empty = await snapshotUpTo('reopen', fixture, reader)
    assert.deepEqual(empty.facts?.groups, [], 'an empty journal has no groups')
    await empty.branch.rollback()
    const notes = [await fixture.committed(writer, 'a', 'new'), await fixture.ended(writer, 1, 'committed')]
    const { branch, facts } = await snapshotUpTo('reopen', fixture, reader)
    assert.deepEqual(new Set(facts?.groups), new Set(notes.map(({ id }) => groupOf(id))))
    for (const mark of Object.values(facts?.marks ?? {})) assert.equal(typeof mark, 'string')
    await branch.rollback()
  }),
  rule('snapshot: inDoubt(0) lists a branch from its vote until it is visible', async (fixture, reader, writer) => {
    for (const key of ['a', 'b', 'c']) {
      assert.deepEqual(await reader.inDoubt(0, 10), [])
      const snapshot = await snapshotUpTo('close', fixture, reader)
      const note = await fixture.prepared(writer, key, 'new')
      const isListed = async (): Promise<boolean> => (await reader.inDoubt(0, 10)).some(({ id }) => id === note.id)
      assert.ok(await isListed(), 'a branch is listed as soon as it is prepared')
      const finished = writer.finish(note, 'committed')
      await until(isListed, (listed) => !listed, 'a committed branch is still listed')
      await snapshot.steps.pin()
      await snapshot.steps.reopen()
      assert.equal(await snapshot.read(key), 'new', 'a commit that is no longer listed is visible')
      assert.equal(await finished, 'done')
      await snapshot.branch.rollback()
    }
  }),
]

/** Makes a rule for two instances. If the store allows only one, `reader` and `writer` are the same. */
function rule(
  sentence: string,
  check: <Session extends object>(
    fixture: StoreFixture<Session>,
    reader: Resource<Session>,
    writer: Resource<Session>,
  ) => Promise<void>,
): Rule {
  return {
    sentence,
    needs: 'snapshots',
    async check(fixture, resource) {
      const branch = await fixture.open(resource)
      await branch.rollback()
      if (branch.snapshot === undefined) return
      await check(fixture, resource, fixture.store.isShared ? await fixture.start() : resource)
    },
  }
}

/** Opens a branch, and runs the steps of a snapshot up to and including `last`. */
async function snapshotUpTo<Session extends object>(
  last: (typeof steps)[number],
  fixture: StoreFixture<Session>,
  resource: Resource<Session>,
): Promise<Snapshot<Session>> {
  const branch = await resource.open({ lockTimeoutMs: longMs, id: fixture.note().id })
  const snapshot = branch.snapshot?.()
  assert.ok(snapshot, 'all branches of a resource have the method snapshot')
  let facts: SnapshotFacts | undefined
  for (const step of steps.slice(0, steps.indexOf(last) + 1)) {
    if (step === 'reopen') facts = await snapshot.reopen()
    else await snapshot[step](longMs)
  }
  return { branch, steps: snapshot, facts, read: (key) => fixture.store.read(branch.session, key) }
}

/** Opens a branch that writes the key, and returns the function that commits it in one phase. */
async function readyToCommit<Session extends object>(
  fixture: StoreFixture<Session>,
  resource: Resource<Session>,
  key: string,
): Promise<() => Promise<CommitResult>> {
  const note = fixture.note()
  const branch = await resource.open({ lockTimeoutMs: longMs, id: note.id })
  await fixture.store.write(branch.session, key, 'new')
  return () => branch.commit({ ...note, rowAlways: false })
}

/** Checks that a commit succeeds, long before a gate with the limit `longMs` would open by itself. */
async function assertCommits(commit: Promise<CommitResult>): Promise<void> {
  const result = await until(() => Promise.race([commit, pause(5)]), Boolean, 'the commit still waits at the gate')
  assert.deepEqual(result, { kind: 'committed' })
}

function succeeds(step: Promise<unknown>): Promise<boolean> {
  return step.then(
    () => true,
    () => false,
  )
}

/** Waits in short steps, so that one stall of a busy process cannot use up the time that a commit is given. */
async function pause(durationMs: number): Promise<undefined> {
  for (let leftMs = durationMs; leftMs > 0; leftMs -= pauseStepMs)
    await sleep(processClock, Math.min(leftMs, pauseStepMs))
}
