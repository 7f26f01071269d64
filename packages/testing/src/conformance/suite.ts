import { bulkCallRules } from './bulk-call-rules.ts'
import { changedStoreRules } from './changed-store-rules.ts'
import { commitRules } from './commit-rules.ts'
import { deferredCallRules } from './deferred-call-rules.ts'
import { endReadOnlyRules } from './end-read-only-rules.ts'
import { endedCallRules } from './ended-call-rules.ts'
import { finishRules } from './finish-rules.ts'
import type { ResourceHarness } from './harness.ts'
import { idempotencyKeyRules } from './idempotency-key-rules.ts'
import { journalCleanupRules } from './journal-cleanup-rules.ts'
import { lockWaitRules } from './lock-wait-rules.ts'
import { lookRules } from './look-rules.ts'
import { openRules } from './open-rules.ts'
import { passedCallRules } from './passed-call-rules.ts'
import { prepareRules } from './prepare-rules.ts'
import { promotionRules } from './promotion-rules.ts'
import { queueRules } from './queue-rules.ts'
import type { Rule } from './rule.ts'
import { savepointRules } from './savepoint-rules.ts'
import { scheduleRules } from './schedule-rules.ts'
import { serializableRules } from './serializable-rules.ts'
import { snapshotRules } from './snapshot-rules.ts'
import { statementHookRules } from './statement-hook-rules.ts'
import { StoreFixture } from './store-fixture.ts'

/** All rules of the contract that can be checked from outside. */
export const resourceRules: readonly Rule[] = [
  ...openRules,
  ...prepareRules,
  ...endReadOnlyRules,
  ...commitRules,
  ...deferredCallRules,
  ...queueRules,
  ...scheduleRules,
  ...endedCallRules,
  ...bulkCallRules,
  ...passedCallRules,
  ...promotionRules,
  ...idempotencyKeyRules,
  ...finishRules,
  ...lookRules,
  ...journalCleanupRules,
  ...lockWaitRules,
  ...snapshotRules,
  ...changedStoreRules,
  ...statementHookRules,
  ...serializableRules,
  ...savepointRules,
]

/** The two functions that the conformance suite needs from a test runner, such as vitest or node:test. */
export interface TestRunner {
  readonly describe: (name: string, define: () => void) => unknown
  readonly test: (name: string, run: () => Promise<void>) => unknown
}

/**
 * Defines the conformance tests for a custom resource: one test for each rule of the `Resource` contract. Rules that
 * need a capability that the store lacks are skipped.
 *
 * ```ts
 * import { describe, test } from 'vitest'
 * describeResource('postgres', harness, { describe, test })
 * ```
 */
export function describeResource<Session extends object>(
  name: string,
  harness: ResourceHarness<Session>,
  { describe, test }: TestRunner,
): void {
  describe(`${name} as a resource`, () => {
    for (const rule of rulesFor(harness)) test(rule.sentence, () => checkRule(rule, harness))
  })
}

/** Returns the rules of the `Resource` contract that a harness can check. */
export function rulesFor<Session extends object>({ lacks }: ResourceHarness<Session>): readonly Rule[] {
  return resourceRules.filter(({ needs }) => !needs || !lacks.includes(needs))
}

/** Checks one conformance rule on a new store, and rejects with an error that describes any violation. */
export async function checkRule<Session extends object>(rule: Rule, harness: ResourceHarness<Session>): Promise<void> {
  const fixture = new StoreFixture(await harness.create())
  try {
    const unfit = rule.needs === 'unfit' ? await fixture.store.unfit?.() : undefined
    await rule.check(fixture, unfit ?? (await fixture.start()))
  } finally {
    await fixture.dispose()
  }
}
