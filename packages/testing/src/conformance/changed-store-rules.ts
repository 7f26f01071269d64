import assert from 'node:assert/strict'
import { type Resource, ResourceRefusal } from '@verdict/participant'
import type { Reason } from '@verdict/protocol'
import { deferred, due } from './deferred-call-rules.ts'
import type { Rule } from './rule.ts'
import { type StoreFixture, until } from './store-fixture.ts'

const leaseMs = 10_000
const rounds = 3 // the first requests may fail only because their connections have ended

/** Writes a key and ends the branch. Returns the reason if the store refuses that at any step. */
async function refusalOfWrite<Session extends object>(
  fixture: StoreFixture<Session>,
  resource: Resource<Session>,
  end: 'prepare' | 'commit',
): Promise<Reason | undefined> {
  const branch = await fixture.open(resource).catch((error: unknown) => {
    if (error instanceof ResourceRefusal) return error
    throw error
  })
  if (branch instanceof ResourceRefusal) return branch.reason
  try {
    await fixture.store.write(branch.session, 'late', 'written')
    const ended = await branch[end]({ ...fixture.note(), rowAlways: false })
    return ended.kind === 'refused' ? ended.reason : undefined
  } catch (error) {
    return resource.explain(error, branch.session) ?? assert.fail(`the resource cannot explain ${String(error)}`)
  } finally {
    await branch.rollback()
  }
}

/** The rules for a store that changes while its instances run. */
export const changedStoreRules: readonly Rule[] = [
  {
    sentence: 'identify returns the identity that start has returned',
    async check(fixture, resource) {
      if (resource.identify) assert.deepEqual(await resource.identify(), fixture.facts.store)
    },
  },
  {
    sentence: 'a read-only store refuses writing branches with a retryable reason, and still serves readers',
    async check(fixture, resource) {
      const { store } = fixture
      if (store.setReadOnly === undefined) return
      await fixture.committed(resource, 'a', 'before') // its session stays open
      await store.setReadOnly(true)
      for (const end of ['commit', 'prepare'] as const) {
        const refusal = await refusalOfWrite(fixture, resource, end)
        assert.match(refusal?.message ?? 'it was not refused', /read-only/)
        assert.equal(refusal?.retryable, true)
      }
      const reader = await fixture.open(resource, true)
      assert.equal(await store.read(reader.session, 'a'), 'before')
      assert.deepEqual(await reader.prepare(fixture.note()), { kind: 'read-only' })
      const marked = fixture.facts.store?.server !== undefined && { isReadOnly: true }
      if (resource.identify) assert.deepEqual(await resource.identify(), { ...fixture.facts.store, ...marked })
      const condition = await resource.examine?.()
      assert.ok(condition?.findings.some(({ severity }) => severity === 'error') ?? true, 'examine reports no error')
      await fixture.assertCommitted('late', undefined)

      await store.setReadOnly(false)
      const write = (): Promise<Reason | undefined> => refusalOfWrite(fixture, resource, 'commit')
      await until(write, (refusal) => refusal === undefined, 'the instance does not write again')
      await fixture.assertCommitted('late', 'written')
    },
  },
  {
    sentence: 'a branch that was prepared before its store became read-only gets its outcome',
    async check(fixture, resource) {
      if (fixture.store.setReadOnly === undefined) return
      const note = await fixture.prepared(resource, 'a', 'before')
      await fixture.store.setReadOnly(true)
      const finished = await resource.finish(note, 'committed')
      await fixture.store.setReadOnly(false)
      // A server may refuse even this write until it is writable again.
      assert.equal(finished === 'busy' ? await resource.finish(note, 'committed') : finished, 'done')
      await fixture.assertCommitted('a', 'before')
    },
  },
  {
    sentence: 'a read-only store lets no deferred call be claimed, and counts no attempt',
    needs: 'calls',
    async check(fixture, resource) {
      const { calls } = fixture.facts
      if (fixture.store.setReadOnly === undefined || calls === undefined) return
      const note = await deferred(fixture, resource)
      const claim = () => calls.claim({ ...due(note), isInterrupted: false, leaseMs })
      await fixture.store.setReadOnly(true)
      assert.equal(await calls.claimNew?.(note.key, leaseMs), undefined)
      assert.equal(await claim(), undefined)
      await fixture.store.setReadOnly(false)
      const claimed = await until(claim, (found) => found !== undefined, 'the call is not claimed afterwards')
      assert.equal(claimed?.tries, 1)
    },
  },
  {
    sentence: 'an instance does not use another store to which its address has moved',
    async check(fixture, resource) {
      if (fixture.store.setReplaced === undefined) return
      const note = await fixture.prepared(resource, 'a', 'before')
      await fixture.store.setReplaced(true)
      const failed = (): 'busy' => 'busy'
      for (let round = 0; round < rounds; round += 1) {
        assert.ok(await refusalOfWrite(fixture, resource, 'commit'), 'a branch has committed in the other store')
        await assert.rejects(resource.look(note.id), 'look has answered for the other store')
        await assert.rejects(resource.inDoubt(0, 1), 'inDoubt has answered for the other store')
        assert.equal(await resource.finish(note, 'committed').catch(failed), 'busy')
        assert.equal(await resource.tombstone(note.id, note.digest).catch(failed), 'busy')
        const { calls } = fixture.facts
        if (calls) await assert.rejects(calls.claim({ ...due(note), isInterrupted: false, leaseMs }))
      }
      if (resource.identify) assert.notEqual((await resource.identify())?.lineage, fixture.facts.store?.lineage)

      await fixture.store.setReplaced(false)
      const finish = () => resource.finish(note, 'committed')
      await until(finish, (result) => result === 'done', 'the branch is not finished in its own store')
      await fixture.assertCommitted('a', 'before')
    },
  },
]
