import assert from 'node:assert/strict'
import { checkRule, memoryResource, type ResourceHarness, type SimulatedSession } from '@verdict/testing'
import { expect, test } from 'vitest'
import { statementHookRules } from '../../src/conformance/statement-hook-rules.ts'

// `peek` takes no lock, so `memoryResource` needs `watchStatements` for rule R38.
const harness: ResourceHarness<SimulatedSession> = {
  lacks: [],
  async create() {
    const resource = memoryResource()
    return {
      isShared: false,
      instance: () => resource,
      read: async ({ table }, key) => (await table.peek(key)) as string | undefined,
      write: ({ table }, key, value) => table.put(key, value),
      committed: async (key) => resource.value(key) as string | undefined,
      crash: () => assert.fail('these rules need no crash'),
      dispose: async () => undefined,
    }
  },
}

test.each(statementHookRules.map((rule) => [rule.sentence, rule] as const))('memoryResource: %s', async (_, rule) => {
  const check: typeof rule.check = async (fixture, resource) => {
    const branch = await fixture.open(resource)
    expect(typeof branch.watchStatements).toBe('function') // or the rule would check nothing
    await branch.rollback()
    await rule.check(fixture, resource)
  }
  await checkRule({ ...rule, check }, harness)
})
