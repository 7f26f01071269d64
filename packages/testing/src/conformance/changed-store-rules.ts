import assert from 'node:assert/strict'
import type { Rule } from './rule.ts'

/** The rules for a store that changes while its instances run. */
export const changedStoreRules: readonly Rule[] = [
  {
    sentence: 'identify returns the identity that start has returned',
    async check(fixture, resource) {
      if (resource.identify) assert.deepEqual(await resource.identify(), fixture.facts.store)
    },
  },
]
