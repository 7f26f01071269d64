import assert from 'node:assert/strict'
import type { BranchNote, CommitResult, PrepareResult } from '@verdict/participant'
import { processClock, sleep } from '@verdict/runtime/internal'
import type { Rule } from './rule.ts'

const floor = 1_000 // the epochs below it differ in all relevant digits of an id
const below = [1, 31, 32, 999, 1_000]
const above = [1_001, 1_024, 40_000]
const race = 24 // enough that a prepare coincides with each moment of a deletion, which takes a few milliseconds
const momentsMs = 8

/** Rules of the contract for floors, and for the deletion of rows below them. */
export const journalCleanupRules: readonly Rule[] = [
  {
    sentence: 'raiseFloor: the floor is durable and never falls',
    async check(fixture, before) {
      assert.equal(await fixture.raise(before, 5), 'raised')
      assert.equal(await fixture.raise(before, 4), 'stood')
      assert.equal(await fixture.raise(before, 5), 'stood')
      assert.deepEqual([...(await before.floors())], [[fixture.group, 5]])
      const resource = await fixture.crash()
      assert.deepEqual([...(await resource.floors())], [[fixture.group, 5]])
      assert.equal(await fixture.raise(resource, 7), 'raised')
      const racing = [9, 8, 10, 6].map((epoch) => fixture.raise(resource, epoch))
      await Promise.all(racing)
      assert.deepEqual([...(await resource.floors())], [[fixture.group, 10]])
    },
  },
  {
    sentence: 'expired: a branch at or below the floor is not prepared, and leaves nothing',
    async check(fixture, resource) {
      await fixture.raise(resource, floor)
      for (const epoch of below) {
        const note = fixture.aged(epoch)
        assert.deepEqual(await fixture.prepare(resource, note, 'a', 'new'), { kind: 'expired' }, `epoch ${epoch}`)
        assert.deepEqual(await fixture.look(resource, note.id), { state: 'nothing' })
      }
      await fixture.assertNoEffect(resource, 'a')
    },
  },
  {
    sentence: 'expired: neither a branch above the floor, nor one of another group',
    async check(fixture, resource) {
      await fixture.raise(resource, floor)
      for (const epoch of above) await fixture.prepared(resource, `key ${epoch}`, 'new', fixture.aged(epoch))
      await fixture.prepared(resource, 'a', 'new', fixture.note())
    },
  },
  {
    sentence: 'expired: also a branch that was opened, and has written, before the floor was raised',
    async check(fixture, resource) {
      const branch = await fixture.written(resource, 'a', 'new')
      await fixture.raise(resource, floor)
      assert.deepEqual(await branch.prepare(fixture.aged(floor)), { kind: 'expired' })
      await fixture.assertFree(resource, 'a')
    },
  },
  {
    sentence: 'tombstone: expired at or below the floor, where it writes none',
    async check(fixture, resource) {
      await fixture.raise(resource, floor)
      for (const epoch of below) {
        const { id, digest } = fixture.aged(epoch)
        assert.equal(await resource.tombstone(id, digest), 'expired')
        assert.deepEqual(await fixture.look(resource, id), { state: 'nothing' })
      }
      for (const epoch of above) {
        const { id, digest } = fixture.aged(epoch)
        assert.equal(await resource.tombstone(id, digest), 'done')
      }
    },
  },
  {
    sentence: 'exists: what is prepared, or in a row, counts below the floor too',
    async check(fixture, resource) {
      const rows = [await fixture.ended(resource, 1, 'committed'), await fixture.ended(resource, 2, 'aborted')]
      const held = await fixture.prepared(resource, 'held', 'new', fixture.aged(3))
      await fixture.raise(resource, floor)
      for (const row of rows) {
        assert.deepEqual(await fixture.prepare(resource, row, 'a', 'again'), { kind: 'exists' })
        assert.equal(await resource.tombstone(row.id, row.digest), 'exists')
      }
      const { kind } = await fixture.prepare(resource, { ...fixture.note(), id: held.id }, 'b', 'again')
      assert.ok(kind === 'exists' || kind === 'busy', `a second branch of a prepared id is ${kind}`)
    },
  },
  {
    sentence: 'finish: what was prepared before the floor was raised ends as it is told, after a crash too',
    async check(fixture, before) {
      const committed = fixture.aged(1)
      const dropped = fixture.aged(2)
      await fixture.prepared(before, 'committed', 'new', committed)
      await fixture.prepared(before, 'dropped', 'new', dropped)
      await fixture.raise(before, floor)
      const resource = await fixture.crash()
      assert.equal(await resource.finish(committed, 'committed'), 'done')
      assert.equal(await resource.finish(dropped, 'aborted'), 'done')
      await fixture.assertCommitted('committed', 'new')
      await fixture.assertCommitted('dropped', undefined)
      const { kind } = await fixture.prepare(resource, dropped, 'dropped', 'again')
      assert.ok(kind === 'exists' || kind === 'expired', `a branch that was aborted is ${kind}`)
    },
  },
  {
    sentence: 'collect: deletes tombstones at or below the floor, and no others',
    async check(fixture, resource) {
      const old = await Promise.all(below.map((epoch) => fixture.ended(resource, epoch, 'aborted')))
      const young = await Promise.all(above.map((epoch) => fixture.ended(resource, epoch, 'aborted')))
      const foreign = fixture.note()
      assert.equal(await resource.tombstone(foreign.id, foreign.digest), 'done')
      assert.deepEqual(await fixture.collect(resource, 2), { deleted: 0, logged: [] }, 'without a floor')
      await fixture.raise(resource, floor)
      assert.deepEqual(await fixture.collect(resource, 2), { deleted: old.length, logged: [] })
      for (const { id } of old) assert.deepEqual(await fixture.look(resource, id), { state: 'nothing' })
      for (const { id } of [...young, foreign]) assert.deepEqual(await fixture.look(resource, id), { state: 'aborted' })
    },
  },
  {
    sentence: 'collect: shows each committed row of a logged transaction at or below the floor once, and deletes none',
    async check(fixture, resource) {
      const commit = (epoch: number): Promise<BranchNote> => fixture.ended(resource, epoch, 'committed')
      const old = [...(await Promise.all(below.map(commit))), ...(await Promise.all(below.map(commit)))]
      for (const epoch of above) await fixture.ended(resource, epoch, 'committed')
      for (const epoch of below) await fixture.ended(resource, epoch, 'aborted')
      await fixture.raise(resource, floor)
      for (const [limit, deleted] of [
        [3, below.length],
        [100, 0],
      ] as const) {
        const collected = await fixture.collect(resource, limit)
        assert.equal(collected.deleted, deleted)
        assert.deepEqual(collected.logged.toSorted(), old.map(({ id }) => id).toSorted())
      }
      const [first] = (await resource.collect(fixture.group, 1)).logged
      const { id, digest, token } = old.find((note) => note.id === first?.id) ?? fixture.note()
      assert.deepEqual(first, { id, digest, token })
      assert.equal((await fixture.look(resource, id)).state, 'committed')
    },
  },
  {
    sentence: 'collect and forget: nothing becomes of prepared branches',
    async check(fixture, resource) {
      const note = await fixture.prepared(resource, 'a', 'new', fixture.aged(1))
      await fixture.raise(resource, floor)
      assert.deepEqual(await fixture.collect(resource, 10), { deleted: 0, logged: [] })
      await resource.forget([note.id])
      assert.equal((await fixture.look(resource, note.id)).state, 'prepared')
      assert.equal(await resource.finish(note, 'committed'), 'done')
      await fixture.assertCommitted('a', 'new')
    },
  },
  {
    sentence: 'forget: deletes the named committed rows at or below the floor, and no others; their effects stay',
    async check(fixture, resource) {
      const old = await fixture.ended(resource, 1, 'committed')
      const unnamed = await fixture.ended(resource, 1, 'committed')
      const young = await fixture.ended(resource, floor + 1, 'committed')
      const foreign = fixture.note()
      await fixture.prepared(resource, 'foreign', 'new', foreign)
      assert.equal(await resource.finish(foreign, 'committed'), 'done')
      await fixture.raise(resource, floor)
      await resource.forget([old.id, young.id, foreign.id, fixture.aged(1).id])
      assert.deepEqual(await fixture.look(resource, old.id), { state: 'nothing' })
      for (const { id } of [unnamed, young, foreign]) {
        assert.equal((await fixture.look(resource, id)).state, 'committed')
      }
      await fixture.assertCommitted(old.id, 'first')
      assert.deepEqual(await fixture.prepare(resource, old, 'a', 'again'), { kind: 'expired' })
      assert.deepEqual(await fixture.prepare(resource, young, 'a', 'again'), { kind: 'exists' })
    },
  },
  {
    sentence: 'expired: a lone branch at or below the floor is not committed, and leaves nothing',
    async check(fixture, resource) {
      await fixture.raise(resource, floor)
      for (const epoch of below) {
        const branch = await fixture.written(resource, 'a', 'new')
        const note = fixture.aged(epoch)
        assert.deepEqual(await branch.commit({ ...note, rowAlways: false }), { kind: 'expired' })
        const idle = await fixture.open(resource)
        assert.deepEqual(await idle.commit({ ...note, rowAlways: true }), { kind: 'expired' })
        assert.deepEqual(await fixture.look(resource, note.id), { state: 'nothing' })
      }
      await fixture.assertNoEffect(resource, 'a')
      const branch = await fixture.written(resource, 'a', 'new')
      assert.deepEqual(await branch.commit({ ...fixture.aged(floor + 1), rowAlways: false }), { kind: 'committed' })
    },
  },
  {
    sentence: 'collect: deletes rows of lone branches at or below the floor, and no others; their effects stay',
    async check(fixture, resource) {
      const commit = (epoch: number): Promise<BranchNote> =>
        fixture.committed(resource, `${epoch}`, 'new', fixture.aged(epoch))
      const old = await Promise.all(below.map(commit))
      const young = await Promise.all(above.map(commit))
      await fixture.raise(resource, floor)
      assert.deepEqual(await fixture.collect(resource, 2), { deleted: old.length, logged: [] })
      for (const { id } of old) assert.deepEqual(await fixture.look(resource, id), { state: 'nothing' })
      for (const { id } of young) assert.equal((await fixture.look(resource, id)).state, 'committed')
      for (const epoch of below) await fixture.assertCommitted(`${epoch}`, 'new')
    },
  },
  {
    sentence: 'whenever the row of a lone branch is deleted, no copy of it commits before or after',
    async check(fixture, resource) {
      for (let epoch = 1; epoch <= race; epoch += 1) {
        const note = await fixture.committed(resource, 'a', 'new', fixture.aged(epoch))
        const copy = await fixture.written(resource, 'b', 'again')
        const commit = async (): Promise<CommitResult> => {
          await sleep(processClock, epoch % momentsMs)
          return copy.commit({ ...fixture.note(), id: note.id, rowAlways: false })
        }
        const forget = async (): Promise<void> => {
          await fixture.raise(resource, epoch)
          await fixture.collect(resource, 10)
        }
        const [{ kind }] = await Promise.all([commit(), forget()])
        assert.ok(['exists', 'expired', 'busy'].includes(kind), `a copy of a branch that was forgotten is ${kind}`)
      }
      await fixture.assertCommitted('b', undefined)
    },
  },
  {
    sentence: 'whenever a row is deleted, no copy of its branch is prepared before or after',
    async check(fixture, resource) {
      for (let epoch = 1; epoch <= race; epoch += 1) {
        const note = await fixture.ended(resource, epoch, 'committed')
        const copy = await fixture.written(resource, 'a', 'again')
        const forget = async (): Promise<void> => {
          await fixture.raise(resource, epoch)
          await resource.forget([note.id])
        }
        const prepare = async (): Promise<PrepareResult> => {
          await sleep(processClock, epoch % momentsMs)
          return copy.prepare({ ...fixture.note(), id: note.id })
        }
        const [{ kind }] = await Promise.all([prepare(), forget()])
        assert.ok(['exists', 'expired', 'busy'].includes(kind), `a copy of a branch that was forgotten is ${kind}`)
      }
    },
  },
]
