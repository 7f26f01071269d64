import assert from 'node:assert/strict'
import type { Rule } from './rule.ts'
import { mayChange, serializable } from './serializable-rules.ts'

/** Rules of the contract for `savepoint` and `confirmUnchanged`. Both methods are optional. */
export const savepointRules: readonly Rule[] = [
  {
    sentence: 'savepoint: rollBack undoes the writes since the savepoint, and no others',
    async check(fixture, resource) {
      const branch = await fixture.written(resource, 'a', 'before')
      const savepoint = branch.savepoint?.()
      if (savepoint === undefined) return await branch.rollback()
      await fixture.store.write(branch.session, 'a', 'undone')
      await fixture.store.write(branch.session, 'b', 'undone')
      assert.equal(await savepoint.rollBack(), true)
      assert.equal(await fixture.store.read(branch.session, 'a'), 'before')
      await fixture.assertLocked(resource, 'a')
      await fixture.store.write(branch.session, 'c', 'after')
      const note = fixture.note()
      assert.equal((await branch.prepare(note)).kind, 'prepared')
      assert.equal(await resource.finish(note, 'committed'), 'done')
      await fixture.assertCommitted('a', 'before')
      await fixture.assertNoEffect(resource, 'b')
      await fixture.assertCommitted('c', 'after')
    },
  },
  {
    sentence: 'savepoint: what release has kept commits, also between two rollbacks',
    async check(fixture, resource) {
      const branch = await fixture.open(resource)
      if (branch.savepoint === undefined) return await branch.rollback()
      for (const key of ['a', 'b', 'c']) {
        const savepoint = branch.savepoint()
        await fixture.store.write(branch.session, key, 'new')
        if (key === 'b') await savepoint.release()
        else assert.equal(await savepoint.rollBack(), true)
      }
      assert.deepEqual(await branch.commit({ ...fixture.note(), rowAlways: false }), { kind: 'committed' })
      await fixture.assertCommitted('b', 'new')
      for (const key of ['a', 'c']) await fixture.assertNoEffect(resource, key)
    },
  },
  {
    sentence: 'savepoint: rollBack returns false after the branch has ended',
    async check(fixture, resource) {
      const branch = await fixture.written(resource, 'a', 'new')
      const savepoint = branch.savepoint?.()
      await branch.rollback()
      assert.ok(!(await savepoint?.rollBack()), 'the branch seems able to continue')
      await fixture.assertNoEffect(resource, 'a')
    },
  },
  {
    sentence: 'savepoint: rollBack does not hide a failure from before the savepoint',
    needs: 'spoil',
    async check(fixture, resource) {
      const branch = await fixture.written(resource, 'a', 'new')
      await fixture.store.spoil?.(branch.session).catch(() => undefined)
      if (await branch.savepoint?.().rollBack()) assert.equal((await branch.prepare(fixture.note())).kind, 'refused')
      await branch.rollback()
      await fixture.assertNoEffect(resource, 'a')
    },
  },
  {
    sentence: 'savepoint: a serializable branch still guards what it has read after rollBack',
    async check(fixture, resource) {
      if (!fixture.facts.canSerialize) return
      await fixture.committed(resource, 'a', 'old')
      const branch = await resource.open(serializable)
      const savepoint = branch.savepoint?.()
      await fixture.store.read(branch.session, 'a')
      if (!(await savepoint?.rollBack())) return await branch.rollback()
      const note = fixture.note({ serializable: true })
      assert.equal((await branch.prepare(note)).kind, 'prepared')
      assert.ok(!(await mayChange(fixture, resource, 'a')), 'another branch has prepared a change of what was read')
      assert.equal(await resource.finish(note, 'committed'), 'done')
    },
  },
  {
    sentence: 'confirmUnchanged: is false after a write, and leaves the branch usable',
    async check(fixture, resource) {
      const branch = await fixture.open(resource)
      await fixture.store.read(branch.session, 'a')
      await branch.confirmUnchanged?.()
      await fixture.store.write(branch.session, 'a', 'new')
      assert.ok(!(await branch.confirmUnchanged?.()), 'the write was missed')
      assert.deepEqual(await branch.commit({ ...fixture.note(), rowAlways: false }), { kind: 'committed' })
      await fixture.assertCommitted('a', 'new')
    },
  },
  {
    sentence: 'confirmUnchanged: is false after an effect that writes no row',
    needs: 'notify',
    async check(fixture, resource) {
      const branch = await fixture.open(resource)
      await fixture.store.notify?.(branch.session, 'sent')
      assert.ok(!(await branch.confirmUnchanged?.()), 'the notification was missed')
      await branch.rollback()
    },
  },
]
