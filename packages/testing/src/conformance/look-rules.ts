import assert from 'node:assert/strict'
import { timers } from '@verdict/runtime'
import type { Rule } from './rule.ts'
import { bytesOf, until } from './store-fixture.ts'

const longMs = 3_600_000

/** Rules of the contract for `look` and `inDoubt`. */
export const lookRules: readonly Rule[] = [
  {
    sentence: 'look: nothing for an id that was never here, nor for one whose branch is open',
    async check(fixture, resource) {
      const branch = await fixture.written(resource, 'a', 'new')
      assert.deepEqual(await fixture.look(resource, fixture.note().id), { state: 'nothing' })
      await branch.rollback()
    },
  },
  {
    sentence: 'look: shows a prepared branch with digest and token, and its results if it has them',
    async check(fixture, resource) {
      const note = await fixture.prepared(resource, 'a', 'new', fixture.note({ results: fixture.results('done') }))
      const row = await fixture.look(resource, note.id)
      assert.ok(row.state === 'prepared', `a prepared branch is ${row.state}`)
      assert.deepEqual([row.digest, row.token, row.history], [note.digest, note.token, 'same'])
      if (row.results) assert.deepEqual(row.results.map(bytesOf), note.results?.map(bytesOf))
    },
  },
  {
    sentence: 'look: what it shows is durable by the time it resolves',
    async check(fixture, resource) {
      const note = fixture.note()
      const branch = await fixture.written(resource, 'a', 'new')
      void branch.prepare(note).catch(() => {}) // its reply may be lost
      await until(
        () => resource.look(note.id),
        ({ state }) => state === 'prepared',
        'the branch is not shown',
      )
      const next = await fixture.crash()
      assert.equal((await fixture.look(next, note.id)).state, 'prepared')
    },
  },
  {
    sentence: 'look: never nothing while a branch of the id ends in commit',
    async check(fixture, resource) {
      for (let round = 0; round < 20; round += 1) {
        const note = await fixture.prepared(resource, 'a', `round ${round}`)
        let isDone = false
        const states = new Set<string>()
        const look = async (): Promise<void> => {
          while (!isDone) {
            states.add((await resource.look(note.id)).state)
            // An embedded store replies at once, and needs time for its other work.
            await new Promise(timers.setImmediate)
          }
        }
        const looking = Promise.allSettled([look(), look(), look()])
        try {
          assert.equal(await resource.finish(note, 'committed'), 'done')
        } finally {
          isDone = true
          await looking
        }
        assert.ok(!states.has('nothing'), `look returned ${[...states].join(', ')}`)
      }
    },
  },
  {
    sentence: 'inDoubt: shows prepared branches with digest and token, oldest first, no more than the limit',
    async check(fixture, resource) {
      const notes = []
      for (const key of ['a', 'b', 'c']) notes.push(await fixture.prepared(resource, key, 'new'))
      const rows = await resource.inDoubt(0, 10)
      assert.deepEqual(
        rows.map(({ id, digest, token, history }) => ({ id, digest, token, history })),
        notes.map(({ id, digest, token }) => ({ id, digest, token, history: 'same' })),
      )
      assert.deepEqual(
        (await resource.inDoubt(0, 2)).map(({ id }) => id),
        notes.slice(0, 2).map(({ id }) => id),
      )
    },
  },
  {
    sentence: 'inDoubt: leaves out branches younger than the minimum age, open ones and ended ones',
    async check(fixture, resource) {
      const first = await fixture.prepared(resource, 'a', 'x')
      const second = await fixture.prepared(resource, 'b', 'x')
      const open = await fixture.written(resource, 'c', 'x')
      assert.deepEqual(await resource.inDoubt(longMs, 10), [])
      assert.equal(await resource.finish(first, 'committed'), 'done')
      assert.deepEqual(
        (await resource.inDoubt(0, 10)).map(({ id }) => id),
        [second.id],
      )
      await open.rollback()
    },
  },
  {
    sentence: 'inDoubt: shows what was prepared before a crash of the store',
    async check(fixture, first) {
      const note = await fixture.prepared(first, 'a', 'new')
      const resource = await fixture.crash()
      assert.deepEqual(
        (await resource.inDoubt(0, 10)).map(({ id, token }) => ({ id, token })),
        [{ id: note.id, token: note.token }],
      )
    },
  },
  {
    sentence: 'history: changed for a branch that the store prepared before a failover',
    needs: 'failover',
    async check(fixture, first) {
      const note = await fixture.prepared(first, 'a', 'new')
      await fixture.store.failover?.()
      const resource = await fixture.start()
      const row = await fixture.look(resource, note.id)
      assert.equal(row.state === 'prepared' && row.history, 'changed')
      assert.deepEqual(
        (await resource.inDoubt(0, 10)).map(({ history }) => history),
        ['changed'],
      )
      assert.equal(await resource.finish(note, 'committed'), 'done')
      await fixture.assertCommitted('a', 'new')
    },
  },
  {
    sentence: 'history: an abort ends a branch that the store prepared before a failover',
    needs: 'failover',
    async check(fixture, first) {
      const note = await fixture.prepared(first, 'a', 'new')
      await fixture.store.failover?.()
      const resource = await fixture.start()
      assert.equal(await resource.finish(note, 'aborted'), 'done')
      await fixture.assertNoEffect(resource, 'a')
    },
  },
]
