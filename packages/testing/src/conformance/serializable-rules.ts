import assert from 'node:assert/strict'
import { type Resource, ResourceRefusal } from '@verdict/participant'
import type { Rule } from './rule.ts'
import type { StoreFixture } from './store-fixture.ts'

export const serializable = { lockTimeoutMs: 300, serializable: 'shared' } as const

/** Whether a serializable branch can prepare a change of the key. The branch leaves nothing behind. */
export async function mayChange<Session extends object>(
  fixture: StoreFixture<Session>,
  resource: Resource<Session>,
  key: string,
): Promise<boolean> {
  const branch = await resource.open(serializable).catch((error: unknown) => {
    if (error instanceof ResourceRefusal && error.reason.retryable) return undefined
    throw error
  })
  if (branch === undefined) return false
  try {
    await fixture.store.write(branch.session, key, 'changed')
    const note = fixture.note({ serializable: true })
    const result = await branch.prepare(note)
    if (result.kind === 'refused') assert.ok(result.reason.retryable, result.reason.message)
    if (result.kind === 'prepared') assert.equal(await resource.finish(note, 'discarded'), 'done')
    return result.kind === 'prepared'
  } catch (error) {
    if (resource.explain(error)?.retryable) return false
    throw error
  } finally {
    await branch.rollback()
  }
}

/** Rules of the contract for the option `serializable` of `open`. A resource without `canSerialize` passes them. */
export const serializableRules: readonly Rule[] = [false, true].map(
  (crashes): Rule => ({
    sentence: `serializable: what a prepared branch has read cannot be changed until finish${crashes ? ', also over a crash of the store' : ''}`,
    async check(fixture, first) {
      if (!fixture.facts.canSerialize) return
      await fixture.committed(first, 'a', 'old')
      const branch = await first.open(serializable)
      await fixture.store.read(branch.session, 'a')
      const note = fixture.note({ serializable: true })
      const result = await branch.prepare(note)
      assert.equal(result.kind, 'prepared', 'reason' in result ? result.reason.message : result.kind)
      const resource = crashes ? await fixture.crash() : first
      assert.ok(!(await mayChange(fixture, resource, 'a')), 'another branch has prepared a change of what was read')
      assert.equal(await resource.finish(note, 'committed'), 'done')
      assert.ok(await mayChange(fixture, resource, 'a'), 'the key cannot be changed after the reader has ended')
    },
  }),
)
