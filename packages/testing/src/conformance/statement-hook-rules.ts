import assert from 'node:assert/strict'
import { ResourceRefusal } from '@verdict/participant'
import { reasonCodes } from '@verdict/protocol'
import type { Rule } from './rule.ts'
import { until } from './store-fixture.ts'

/** Rules of the contract for `watchStatements`. The method is optional. */
export const statementHookRules: readonly Rule[] = [
  {
    sentence: 'watchStatements: a statement is reported before its result',
    async check(fixture, resource) {
      await fixture.committed(resource, 'a', 'old')
      const branch = await fixture.open(resource)
      if (branch.watchStatements === undefined) return await branch.rollback()
      let isReported = false
      branch.watchStatements({
        beforeStatement: () => undefined,
        afterStatement() {
          isReported = true
        },
      })
      await fixture.store.read(branch.session, 'a')
      assert.ok(isReported, 'afterStatement was not called')
      await branch.rollback()
    },
  },
  {
    sentence: 'watchStatements: a delayed read sees what was committed during its wait',
    async check(fixture, resource) {
      const branch = await fixture.open(resource)
      if (branch.watchStatements === undefined) return await branch.rollback()
      const note = await fixture.prepared(resource, 'a', 'new')
      let wait: Promise<void> | undefined
      const commit = async (): Promise<void> => {
        await fixture.assertLocked(resource, 'a') // which takes long enough for a read that was sent too early
        await resource.finish(note, 'committed')
      }
      branch.watchStatements({ beforeStatement: () => (wait ??= commit()), afterStatement() {} })
      const [read] = await Promise.allSettled([fixture.store.read(branch.session, 'a')])
      await wait
      assert.deepEqual(read, { status: 'fulfilled', value: 'new' })
      await branch.rollback()
    },
  },
  ...(['a rollback', 'a failed wait'] as const).map(
    (cause): Rule => ({
      sentence: `watchStatements: after ${cause}, a delayed write fails and has no effect`,
      async check(fixture, resource) {
        const branch = await fixture.open(resource)
        if (branch.watchStatements === undefined) return await branch.rollback()
        let wait: PromiseWithResolvers<void> | undefined
        branch.watchStatements({
          beforeStatement() {
            wait ??= Promise.withResolvers()
            return wait.promise
          },
          afterStatement() {},
        })
        const writing = Promise.allSettled([fixture.store.write(branch.session, 'a', 'new')])
        await until(async () => wait, Boolean, 'beforeStatement was not called')
        if (cause === 'a rollback') await branch.rollback().then(wait?.resolve)
        else
          wait?.reject(new ResourceRefusal({ code: reasonCodes.lockTimeout, message: 'Timed out.', retryable: true }))
        assert.equal((await writing)[0].status, 'rejected')
        await branch.rollback()
        await fixture.assertNoEffect(resource, 'a')
      },
    }),
  ),
]
