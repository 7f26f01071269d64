import assert from 'node:assert/strict'
import type { Rule } from './rule.ts'
import { until } from './store-fixture.ts'

/** Rules of the contract for `prepare`. */
export const prepareRules: readonly Rule[] = [
  {
    sentence: 'prepared: effects and row are durable, and outlive a crash of the store',
    async check(fixture, first) {
      const { id, digest, token } = await fixture.prepared(first, 'a', 'new')
      const resource = await fixture.crash()
      const row = await fixture.look(resource, id)
      assert.ok(row.state === 'prepared', `a prepared branch is ${row.state} after a crash`)
      assert.deepEqual([row.digest, row.token, row.history], [digest, token, 'same'])
      assert.equal(await resource.finish({ id, digest, token }, 'committed'), 'done')
      await fixture.assertCommitted('a', 'new')
    },
  },
  {
    sentence: 'prepared: the effects are invisible before the end',
    async check(fixture, resource) {
      await fixture.prepared(resource, 'a', 'new')
      await fixture.assertCommitted('a', undefined)
    },
  },
  {
    sentence: 'prepared: locks are kept until finish, also over a crash of the store',
    async check(fixture, first) {
      const note = await fixture.prepared(first, 'a', 'new')
      await fixture.assertLocked(first, 'a')
      const resource = await fixture.crash()
      await fixture.assertLocked(resource, 'a')
      assert.equal(await resource.finish(note, 'aborted'), 'done')
      await fixture.assertFree(resource, 'a')
    },
  },
  {
    sentence: 'prepared: rollback afterwards is harmless',
    async check(fixture, resource) {
      const branch = await fixture.written(resource, 'a', 'new')
      const note = fixture.note()
      assert.equal((await branch.prepare(note)).kind, 'prepared')
      await branch.rollback()
      assert.equal((await fixture.look(resource, note.id)).state, 'prepared')
      assert.equal(await resource.finish(note, 'committed'), 'done')
      await fixture.assertCommitted('a', 'new')
    },
  },
  {
    sentence: 'read-only: nothing was written, locks are gone, no row is kept',
    async check(fixture, resource) {
      const branch = await fixture.open(resource)
      await fixture.store.read(branch.session, 'a')
      const note = fixture.note()
      assert.deepEqual(await branch.prepare(note), { kind: 'read-only' })
      await fixture.assertFree(resource, 'a')
      assert.deepEqual(await fixture.look(resource, note.id), { state: 'nothing' })
      assert.equal(await resource.finish(note, 'committed'), 'absent')
    },
  },
  {
    sentence:
      'prepared: a branch that wrote nothing is so too when its note says serializable, and ends like any other',
    async check(fixture, resource) {
      const branch = await fixture.open(resource)
      await fixture.store.read(branch.session, 'a')
      const note = fixture.note({ serializable: true })
      assert.equal((await branch.prepare(note)).kind, 'prepared')
      assert.equal((await fixture.look(resource, note.id)).state, 'prepared')
      assert.equal(await resource.finish(note, 'committed'), 'done')
      assert.equal((await fixture.look(resource, note.id)).state, 'committed')
    },
  },
  {
    sentence:
      'prepared: locks on what was only read are kept until finish when the note says that others may still take theirs',
    async check(fixture, resource) {
      await fixture.committed(resource, 'a', 'there')
      const branch = await fixture.open(resource)
      assert.equal(await fixture.store.read(branch.session, 'a'), 'there')
      const isLocked = await fixture.isLocked(resource, 'a')
      const note = fixture.note({ othersMayLock: true })
      const { kind } = await branch.prepare(note)
      // After a read without a lock both votes are correct.
      assert.ok(kind === 'prepared' || (kind === 'read-only' && !isLocked), `a branch that holds a lock is ${kind}`)
      assert.equal(await fixture.isLocked(resource, 'a'), isLocked, 'the lock is as it was before the vote')
      if (kind === 'prepared') assert.equal(await resource.finish(note, 'committed'), 'done')
      await fixture.assertFree(resource, 'a')
    },
  },
  {
    sentence: 'prepared: a key that was read to be changed stays locked until finish, though nothing was written',
    needs: 'readForUpdate',
    async check(fixture, resource) {
      const { store } = fixture
      if (store.readForUpdate === undefined) return // the harness is older than this rule
      await fixture.committed(resource, 'a', 'there')
      const branch = await fixture.open(resource)
      assert.equal(await store.readForUpdate(branch.session, 'a'), 'there')
      const note = fixture.note()
      assert.equal((await branch.prepare(note)).kind, 'prepared')
      await fixture.assertLocked(resource, 'a')
      assert.equal(await resource.finish(note, 'committed'), 'done')
      await fixture.assertFree(resource, 'a')
      await fixture.assertCommitted('a', 'there')
    },
  },
  {
    sentence: 'prepared or refused, and never read-only: a branch with an effect that writes no row',
    needs: 'notify',
    async check(fixture, resource) {
      const { store } = fixture
      if (store.notify === undefined) return // the harness is older than this rule
      const notified = async (): Promise<readonly string[]> => (await store.notified?.()) ?? []
      const branch = await fixture.open(resource)
      await store.notify(branch.session, 'sent')
      const note = fixture.note()
      const result = await branch.prepare(note)
      assert.ok(result.kind === 'prepared' || result.kind === 'refused', `it is ${result.kind}`)
      assert.deepEqual(await notified(), [], 'no notification arrives before the end')
      if (result.kind === 'refused') {
        assert.ok(result.reason.code && result.reason.message, 'a refusal has a reason')
        return
      }
      assert.equal(await resource.finish(note, 'committed'), 'done')
      await until(notified, (texts) => texts.includes('sent'), 'no notification arrives')
    },
  },
  {
    sentence: 'refused: the branch has ended without effect, for certain',
    needs: 'spoil',
    async check(fixture, resource) {
      const branch = await fixture.written(resource, 'a', 'new')
      await fixture.store.spoil?.(branch.session).catch(() => {})
      const note = fixture.note()
      const result = await branch.prepare(note)
      assert.ok(result.kind === 'refused', `a spoiled branch is ${result.kind}`)
      assert.ok(result.reason.code && result.reason.message, 'a refusal has a reason')
      assert.deepEqual(await fixture.look(resource, note.id), { state: 'nothing' })
      await fixture.assertNoEffect(resource, 'a')
    },
  },
  {
    sentence: 'refused: a branch of which a write has no answer yet, whether it is to prepare or to commit',
    async check(fixture, resource) {
      const holder = await fixture.written(resource, 'a', 'held')
      const note = fixture.note()
      for (const way of ['prepare', 'commit'] as const) {
        const branch = await fixture.written(resource, 'b', 'one half')
        void fixture.store.write(branch.session, 'a', 'other half').catch(() => undefined)
        const ended = await (way === 'prepare' ? branch.prepare(note) : branch.commit({ ...note, rowAlways: false }))
        assert.equal(ended.kind, 'refused', `${way}, while a write still waits for its lock`)
        await fixture.assertFree(resource, 'b')
        assert.deepEqual(await fixture.look(resource, note.id), { state: 'nothing' })
      }
      await holder.rollback()
    },
  },
  {
    sentence: 'exists: another branch of the id is prepared, this one has ended without effect',
    async check(fixture, resource) {
      const first = await fixture.prepared(resource, 'a', 'first')
      const second = fixture.note({ id: first.id })
      // A store that cannot show a prepared row may have to wait for it, and then replies `busy`.
      const { kind } = await fixture.prepare(resource, second, 'b', 'second')
      assert.ok(kind === 'exists' || kind === 'busy', `the second branch of an id is ${kind}`)
      await fixture.assertFree(resource, 'b')
      const row = await fixture.look(resource, first.id)
      assert.deepEqual(row.state === 'prepared' && row.token, first.token)
      assert.equal(await resource.finish(second, 'committed'), 'absent')
      assert.equal(await resource.finish(first, 'committed'), 'done')
      await fixture.assertCommitted('b', undefined)
    },
  },
  ...(['committed', 'aborted'] as const).map(
    (state): Rule => ({
      sentence: `exists: the id has a row that says ${state}, also after a crash of the store`,
      async check(fixture, before) {
        const first = await fixture.prepared(before, 'a', 'first')
        assert.equal(await before.finish(first, state), 'done')
        const message = `a branch whose row is ${state} was prepared again`
        assert.deepEqual(await fixture.prepare(before, first, 'b', 'again'), { kind: 'exists' }, message)
        await fixture.assertFree(before, 'b')
        const after = await fixture.crash()
        assert.deepEqual(await fixture.prepare(after, first, 'b', 'again'), { kind: 'exists' }, message)
        await fixture.assertCommitted('b', undefined)
      },
    }),
  ),
  {
    sentence:
      'of two branches of an id that prepare at the same time, one is prepared and the other ends without effect',
    async check(fixture, resource) {
      const branches = await Promise.all(['a', 'b'].map((key) => fixture.written(resource, key, 'new')))
      const first = fixture.note()
      const notes = [first, fixture.note({ id: first.id })]
      const results = await Promise.all(
        branches.map(async (branch, index) => (await branch.prepare(notes[index] ?? first)).kind),
      )
      const winner = results.indexOf('prepared')
      assert.notEqual(winner, -1, `none is prepared: ${results.join(', ')}`)
      const loser = results[1 - winner]
      assert.ok(loser === 'exists' || loser === 'busy', `the second branch of an id is ${loser}`)
      await fixture.assertFree(resource, winner === 0 ? 'b' : 'a')
      const row = await fixture.look(resource, first.id)
      assert.equal(row.state === 'prepared' && row.token, notes[winner]?.token)
    },
  },
  {
    sentence: 'busy: a branch that was prepared after all is shown by look and inDoubt, and no rollback ends it',
    needs: 'losePrepareAnswer',
    async check(fixture, resource) {
      const branch = await fixture.written(resource, 'a', 'new')
      const note = fixture.note()
      fixture.store.losePrepareAnswer?.()
      assert.deepEqual(await branch.prepare(note), { kind: 'busy' })
      await branch.rollback()
      await until(
        () => fixture.look(resource, note.id),
        ({ state }) => state === 'prepared',
        'the branch is not shown',
      )
      assert.deepEqual(
        (await resource.inDoubt(0, 10)).map(({ id }) => id),
        [note.id],
      )
      assert.equal(await resource.finish(note, 'committed'), 'done')
      await fixture.assertCommitted('a', 'new')
    },
  },
]
