import assert from 'node:assert/strict'
import type { Rule } from './rule.ts'
import { until } from './store-fixture.ts'

/** Rules of the contract for `endReadOnly`. The method is optional. */
export const endReadOnlyRules: readonly Rule[] = [
  {
    sentence: 'endReadOnly of a branch that wrote nothing: read-only, locks are gone, no row is kept',
    async check(fixture, resource) {
      const branch = await fixture.open(resource)
      await fixture.store.read(branch.session, 'a')
      if (branch.endReadOnly === undefined) return
      assert.deepEqual(await branch.endReadOnly(), { kind: 'read-only' })
      await fixture.assertFree(resource, 'a')
      assert.deepEqual(await resource.inDoubt(0, 10), [])
      await branch.rollback()
    },
  },
  ...(['prepare', 'commit'] as const).map(
    (way): Rule => ({
      sentence: `endReadOnly of a branch that has written: it keeps its locks, has no effect yet, and may ${way}`,
      async check(fixture, resource) {
        const branch = await fixture.written(resource, 'a', 'new')
        if (branch.endReadOnly === undefined) return
        assert.deepEqual(await branch.endReadOnly(), { kind: 'written' })
        await fixture.assertCommitted('a', undefined)
        await fixture.assertLocked(resource, 'a')
        const note = fixture.note()
        if (way === 'commit') {
          assert.deepEqual(await branch.commit({ ...note, rowAlways: false }), { kind: 'committed' })
        } else {
          assert.equal((await branch.prepare(note)).kind, 'prepared')
          assert.equal(await resource.finish(note, 'committed'), 'done')
        }
        await fixture.assertCommitted('a', 'new')
        await fixture.assertFree(resource, 'a')
      },
    }),
  ),
  {
    sentence: 'endReadOnly of a branch that has written: rollback ends it afterwards, and meanwhile',
    async check(fixture, resource) {
      for (const isMeanwhile of [false, true]) {
        const branch = await fixture.written(resource, 'a', 'new')
        if (branch.endReadOnly === undefined) return
        const ending = branch.endReadOnly()
        if (!isMeanwhile) assert.deepEqual(await ending, { kind: 'written' })
        await branch.rollback()
        await ending
        await fixture.assertFree(resource, 'a')
        await fixture.assertCommitted('a', undefined)
      }
    },
  },
  {
    sentence: 'endReadOnly: what is written meanwhile is refused, or keeps the branch open',
    async check(fixture, resource) {
      const branch = await fixture.open(resource)
      await fixture.store.read(branch.session, 'a')
      if (branch.endReadOnly === undefined) return
      const ending = branch.endReadOnly()
      const isWritten = await Promise.resolve()
        .then(() => fixture.store.write(branch.session, 'a', 'late'))
        .then(
          () => true,
          () => false,
        )
      const { kind } = await ending
      assert.ok(!isWritten || kind === 'written', 'a write succeeded in a branch that has ended')
      await branch.rollback()
    },
  },
  {
    sentence: 'endReadOnly: a key that was read to be changed stays locked, though nothing was written',
    needs: 'readForUpdate',
    async check(fixture, resource) {
      const { store } = fixture
      if (store.readForUpdate === undefined) return // the harness is older than this rule
      await fixture.committed(resource, 'a', 'there')
      const branch = await fixture.open(resource)
      await store.readForUpdate(branch.session, 'a')
      if (branch.endReadOnly !== undefined) {
        assert.deepEqual(await branch.endReadOnly(), { kind: 'written' })
        await fixture.assertLocked(resource, 'a')
      }
      await branch.rollback()
    },
  },
  {
    sentence: 'endReadOnly: an effect that writes no row is not lost',
    needs: 'notify',
    async check(fixture, resource) {
      const { store } = fixture
      if (store.notify === undefined) return // the harness is older than this rule
      const branch = await fixture.open(resource)
      await store.notify(branch.session, 'sent')
      if (branch.endReadOnly !== undefined) assert.deepEqual(await branch.endReadOnly(), { kind: 'written' })
      assert.equal((await branch.commit({ ...fixture.note(), rowAlways: false })).kind, 'committed')
      const notified = async (): Promise<readonly string[]> => (await store.notified?.()) ?? []
      await until(notified, (texts) => texts.includes('sent'), 'no notification arrives')
    },
  },
  {
    sentence: 'endReadOnly of a branch of which a write has no answer yet: it is refused, and has ended',
    async check(fixture, resource) {
      const holder = await fixture.written(resource, 'a', 'held')
      const branch = await fixture.open(resource)
      await fixture.store.read(branch.session, 'b')
      void fixture.store.write(branch.session, 'a', 'late').catch(() => undefined)
      if (branch.endReadOnly === undefined) await branch.rollback()
      else assert.equal((await branch.endReadOnly()).kind, 'refused')
      await holder.rollback()
      await fixture.assertFree(resource, 'a')
      await fixture.assertCommitted('a', undefined)
    },
  },
]
