import assert from 'node:assert/strict'
import type { Rule } from './rule.ts'
import { bytesOf, until } from './store-fixture.ts'

/** Rules of the contract for `commit`, and for read-only branches. */
export const commitRules: readonly Rule[] = [
  {
    sentence:
      'committed: effects and a lone row with digest, token and results are durable, and outlive a crash of the store',
    async check(fixture, first) {
      const note = fixture.note({ results: fixture.results('done') })
      const branch = await fixture.written(first, 'a', 'new')
      assert.deepEqual(await branch.commit({ ...note, rowAlways: false }), { kind: 'committed' })
      const resource = await fixture.crash()
      await fixture.assertCommitted('a', 'new')
      const row = await fixture.look(resource, note.id)
      assert.ok(row.state === 'committed', `a branch that committed alone is ${row.state} after a crash`)
      assert.deepEqual([row.mode, row.digest, row.token], ['lone', note.digest, note.token])
      assert.deepEqual(row.results?.map(bytesOf), note.results?.map(bytesOf))
    },
  },
  {
    sentence: 'committed: nothing is prepared, locks are gone, and a rollback afterwards is harmless',
    async check(fixture, resource) {
      const note = await fixture.committed(resource, 'a', 'new')
      assert.deepEqual(await resource.inDoubt(0, 10), [])
      await fixture.assertFree(resource, 'a')
      for (const ending of ['committed', 'aborted', 'discarded'] as const) {
        assert.equal(await resource.finish(note, ending), 'absent')
      }
      assert.equal((await fixture.look(resource, note.id)).state, 'committed')
      const branch = await fixture.written(resource, 'b', 'new')
      await branch.commit({ ...fixture.note(), rowAlways: false })
      await branch.rollback()
      await fixture.assertCommitted('b', 'new')
    },
  },
  {
    sentence: 'a branch that its group decided has a row that says so',
    async check(fixture, resource) {
      const note = await fixture.prepared(resource, 'a', 'new')
      assert.equal(await resource.finish(note, 'committed'), 'done')
      const row = await fixture.look(resource, note.id)
      assert.equal(row.state === 'committed' && row.mode, 'logged')
    },
  },
  {
    sentence: 'commit of a branch that wrote nothing: read-only, locks are gone, no row is kept',
    async check(fixture, resource) {
      const branch = await fixture.open(resource)
      await fixture.store.read(branch.session, 'a')
      const note = fixture.note()
      assert.deepEqual(await branch.commit({ ...note, rowAlways: false }), { kind: 'read-only' })
      await fixture.assertFree(resource, 'a')
      assert.deepEqual(await fixture.look(resource, note.id), { state: 'nothing' })
    },
  },
  {
    sentence: 'rowAlways: a branch that wrote nothing keeps a row all the same, and no other one of its id commits',
    async check(fixture, before) {
      const branch = await fixture.open(before)
      await fixture.store.read(branch.session, 'a')
      const note = fixture.note({ results: fixture.results('read') })
      assert.deepEqual(await branch.commit({ ...note, rowAlways: true }), { kind: 'committed' })
      const resource = await fixture.crash()
      const row = await fixture.look(resource, note.id)
      assert.equal(row.state === 'committed' && row.mode, 'lone')
      const again = await fixture.written(resource, 'a', 'the second time')
      assert.deepEqual(await again.commit({ ...note, rowAlways: true }), { kind: 'exists' })
      await fixture.assertCommitted('a', undefined)
    },
  },
  {
    sentence: 'commit refused: the branch has ended without effect, for certain',
    needs: 'spoil',
    async check(fixture, resource) {
      const branch = await fixture.written(resource, 'a', 'new')
      await fixture.store.spoil?.(branch.session).catch(() => {})
      const note = fixture.note()
      const result = await branch.commit({ ...note, rowAlways: true })
      assert.ok(result.kind === 'refused', `a spoiled branch is ${result.kind}`)
      assert.ok(result.reason.code && result.reason.message, 'a refusal has a reason')
      assert.deepEqual(await fixture.look(resource, note.id), { state: 'nothing' })
      await fixture.assertNoEffect(resource, 'a')
    },
  },
  ...(['committed', 'aborted', 'committed alone', 'prepared'] as const).map(
    (state): Rule => ({
      sentence: `commit exists: the id is ${state} already, this branch has ended without effect`,
      async check(fixture, resource) {
        const note =
          state === 'committed alone'
            ? await fixture.committed(resource, 'a', 'first')
            : await fixture.prepared(resource, 'a', 'first')
        if (state === 'committed' || state === 'aborted') assert.equal(await resource.finish(note, state), 'done')
        const branch = await fixture.written(resource, 'b', 'second')
        const { kind } = await branch.commit({ ...fixture.note({ id: note.id }), rowAlways: false })
        // A store that cannot show a prepared row may have to wait for it, and then replies `busy`.
        assert.ok(kind === 'exists' || (state === 'prepared' && kind === 'busy'), `the second branch is ${kind}`)
        await fixture.assertNoEffect(resource, 'b')
      },
    }),
  ),
  {
    sentence: 'of a tombstone and a branch that commits at the same time one wins, and both say so',
    async check(fixture, resource) {
      const branch = await fixture.written(resource, 'a', 'new')
      const note = fixture.note()
      const [{ kind }, tombstone] = await Promise.all([
        branch.commit({ ...note, rowAlways: false }),
        resource.tombstone(note.id, note.digest),
      ])
      const { state } = await fixture.look(resource, note.id)
      assert.equal(state === 'committed', kind === 'committed', `the branch returned ${kind}, but its row is ${state}`)
      assert.ok(tombstone !== 'done' || state === 'aborted', `the tombstone was written, but the row is ${state}`)
      await fixture.assertFree(resource, 'a')
      await fixture.assertCommitted('a', kind === 'committed' ? 'new' : undefined)
    },
  },
  {
    sentence: 'commit busy: a tombstone waits for the lost commit, and says which of both won',
    needs: 'loseCommitAnswer',
    async check(fixture, resource) {
      const branch = await fixture.written(resource, 'a', 'new')
      const note = fixture.note()
      fixture.store.loseCommitAnswer?.()
      assert.deepEqual(await branch.commit({ ...note, rowAlways: false }), { kind: 'busy' })
      const tombstone = await until(
        () => resource.tombstone(note.id, note.digest),
        (answer) => answer !== 'busy',
        'the tombstone never knows',
      )
      const { state } = await fixture.look(resource, note.id)
      assert.equal(state, tombstone === 'done' ? 'aborted' : 'committed')
      await fixture.assertCommitted('a', state === 'committed' ? 'new' : undefined)
    },
  },
  {
    sentence: 'committed: an effect that writes no row is final too, and the branch has one in the journal',
    needs: 'notify',
    async check(fixture, resource) {
      const { store } = fixture
      if (store.notify === undefined) return // the harness is older than this rule
      const notified = async (): Promise<readonly string[]> => (await store.notified?.()) ?? []
      const branch = await fixture.open(resource)
      await store.notify(branch.session, 'sent')
      const note = fixture.note()
      assert.deepEqual(await branch.commit({ ...note, rowAlways: false }), { kind: 'committed' })
      assert.equal((await fixture.look(resource, note.id)).state, 'committed')
      await until(notified, (texts) => texts.includes('sent'), 'no notification arrives')
    },
  },
  {
    sentence: 'once commit was called, the session refuses whatever is asked of it',
    async check(fixture, resource) {
      const branch = await fixture.written(resource, 'a', 'new')
      await branch.commit({ ...fixture.note(), rowAlways: false })
      await assert.rejects(
        async () => fixture.store.write(branch.session, 'c', 'late'),
        'a write after the end is refused',
      )
      await fixture.assertCommitted('c', undefined)
    },
  },
  {
    sentence: 'a read-only branch reads, refuses to write, and commits without a row',
    async check(fixture, resource) {
      await fixture.committed(resource, 'a', 'there')
      const reader = await fixture.open(resource, true)
      assert.equal(await fixture.store.read(reader.session, 'a'), 'there')
      const note = fixture.note()
      assert.deepEqual(await reader.commit({ ...note, rowAlways: false }), { kind: 'read-only' })
      const writer = await fixture.open(resource, true)
      await assert.rejects(
        async () => fixture.store.write(writer.session, 'a', 'changed'),
        (error) => {
          assert.ok(resource.explain(error)?.code, 'a write in a read-only branch is refused for a reason')
          return true
        },
      )
      await writer.rollback()
      await fixture.assertCommitted('a', 'there')
      assert.deepEqual(await fixture.look(resource, note.id), { state: 'nothing' })
    },
  },
]
