import assert from 'node:assert/strict'
import { ResourceUnfitError } from '@verdict/participant'
import { participantName } from '@verdict/protocol'
import type { Rule } from './rule.ts'
import { bytesOf } from './store-fixture.ts'

/** Rules of the contract for `finish` and `tombstone`. */
export const finishRules: readonly Rule[] = [
  {
    sentence: 'finish committed: effects and a row with digest, token and results are final and durable',
    async check(fixture, before) {
      const note = await fixture.prepared(before, 'a', 'new', fixture.note({ results: fixture.results('done') }))
      assert.equal(await before.finish(note, 'committed'), 'done')
      const resource = await fixture.crash()
      await fixture.assertCommitted('a', 'new')
      const row = await fixture.look(resource, note.id)
      assert.ok(row.state === 'committed', `a committed branch is ${row.state} after a crash`)
      assert.deepEqual([row.digest, row.token], [note.digest, note.token])
      assert.deepEqual(row.results?.map(bytesOf), note.results?.map(bytesOf))
      await fixture.assertFree(resource, 'a')
    },
  },
  {
    sentence: 'finish aborted: effects are gone and a row that says aborted is durable',
    async check(fixture, before) {
      const note = await fixture.prepared(before, 'a', 'new')
      assert.equal(await before.finish(note, 'aborted'), 'done')
      const resource = await fixture.crash()
      await fixture.assertCommitted('a', undefined)
      assert.deepEqual(await fixture.look(resource, note.id), { state: 'aborted' })
      await fixture.assertFree(resource, 'a')
    },
  },
  {
    sentence: 'finish discarded: effects are gone and no row stays',
    async check(fixture, before) {
      const note = await fixture.prepared(before, 'a', 'new')
      assert.equal(await before.finish(note, 'discarded'), 'done')
      const resource = await fixture.crash()
      await fixture.assertCommitted('a', undefined)
      assert.deepEqual(await fixture.look(resource, note.id), { state: 'nothing' })
      await fixture.prepared(resource, 'a', 'again', note)
    },
  },
  {
    sentence: 'a branch that another role has prepared is not busy: finish rejects, and start fails',
    needs: 'otherRole',
    async check(fixture, resource) {
      const payments = { participant: participantName('payments') }
      const { owner } = fixture.facts.store ?? {}
      const other = await fixture.store.otherRole?.()
      if (other === undefined) return // the harness is older than this rule
      try {
        assert.notEqual((await other.start(payments)).store?.owner, owner)
        const note = await fixture.prepared(resource, 'a', 'new')
        await assert.rejects(other.finish(note, 'committed'), 'finish does not reject')
        await other.stop()
        await assert.rejects(other.start(payments), ResourceUnfitError)
        assert.equal(await resource.finish(note, 'committed'), 'done')
      } finally {
        await other.stop()
      }
    },
  },
  ...(['committed', 'aborted', 'discarded'] as const).map(
    (ending): Rule => ({
      sentence: `finish ${ending} under another digest or token is absent and changes nothing`,
      async check(fixture, resource) {
        const note = await fixture.prepared(resource, 'a', 'new')
        const other = fixture.note()
        const { digest, token } = other
        for (const wrong of [other, { ...note, digest }, { ...note, token }]) {
          assert.equal(await resource.finish(wrong, ending), 'absent')
        }
        assert.deepEqual(await fixture.look(resource, other.id), { state: 'nothing' })
        assert.equal((await fixture.look(resource, note.id)).state, 'prepared')
        assert.equal(await resource.finish(note, 'committed'), 'done')
        await fixture.assertCommitted('a', 'new')
      },
    }),
  ),
  {
    sentence: 'finish a second time is absent and changes nothing',
    async check(fixture, resource) {
      const note = await fixture.prepared(resource, 'a', 'new')
      assert.equal(await resource.finish(note, 'committed'), 'done')
      for (const ending of ['committed', 'aborted', 'discarded'] as const) {
        assert.equal(await resource.finish(note, ending), 'absent')
      }
      assert.equal((await fixture.look(resource, note.id)).state, 'committed')
      await fixture.assertCommitted('a', 'new')
    },
  },
  {
    sentence: 'finish ends a branch that another instance prepared',
    async check(fixture, resource) {
      const note = await fixture.prepared(resource, 'a', 'new')
      const other = await fixture.start()
      assert.equal(await other.finish(note, 'committed'), 'done')
      await fixture.assertCommitted('a', 'new')
    },
  },
  {
    sentence: 'of two that finish a branch at the same time one ends it, the other says absent or busy',
    async check(fixture, resource) {
      const note = await fixture.prepared(resource, 'a', 'new')
      const answers = await Promise.all([resource.finish(note, 'committed'), resource.finish(note, 'committed')])
      assert.ok(answers.includes('done'), `no call ended it: ${answers.join(', ')}`)
      assert.notEqual(answers[0], answers[1])
      await fixture.assertCommitted('a', 'new')
    },
  },
  {
    sentence: 'tombstone: a row that says aborted is durable, and no branch of the id can be prepared any more',
    async check(fixture, first) {
      const note = fixture.note()
      assert.equal(await first.tombstone(note.id, note.digest), 'done')
      const resource = await fixture.crash()
      assert.deepEqual(await fixture.look(resource, note.id), { state: 'aborted' })
      assert.deepEqual(await fixture.prepare(resource, note, 'a', 'new'), { kind: 'exists' })
      await fixture.assertNoEffect(resource, 'a')
    },
  },
  {
    sentence: 'tombstone: exists when a branch is prepared or a row is there, and changes nothing',
    async check(fixture, resource) {
      const note = await fixture.prepared(resource, 'a', 'new')
      assert.equal(await resource.tombstone(note.id, note.digest), 'exists')
      assert.equal((await fixture.look(resource, note.id)).state, 'prepared')
      assert.equal(await resource.finish(note, 'committed'), 'done')
      assert.equal(await resource.tombstone(note.id, note.digest), 'exists')
      assert.equal((await fixture.look(resource, note.id)).state, 'committed')
      const other = fixture.note()
      assert.equal(await resource.tombstone(other.id, other.digest), 'done')
      assert.equal(await resource.tombstone(other.id, other.digest), 'exists')
    },
  },
  {
    sentence: 'of a tombstone and a branch that prepares at the same time one wins, and both say so',
    async check(fixture, resource) {
      const branch = await fixture.written(resource, 'a', 'new')
      const note = fixture.note()
      const [{ kind }, tombstone] = await Promise.all([branch.prepare(note), resource.tombstone(note.id, note.digest)])
      const { state } = await fixture.look(resource, note.id)
      if (kind === 'prepared') {
        assert.notEqual(tombstone, 'done')
        assert.equal(state, 'prepared')
      } else {
        assert.ok(kind === 'exists' || kind === 'busy', `the branch is ${kind}`)
        if (tombstone === 'done') assert.equal(state, 'aborted')
        await fixture.assertFree(resource, 'a')
      }
      assert.notEqual(state, 'committed')
    },
  },
]
