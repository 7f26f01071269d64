import assert from 'node:assert/strict'
import type { Resource } from '@verdict/participant'
import { processClock, withTimeLimit } from '@verdict/runtime/internal'
import { checkRule, rulesFor } from '@verdict/testing'
import { type Lacks, participantOf, type Scratch } from './scratch.ts'

/** A rule of the conformance suite. */
export type Rule = Parameters<typeof checkRule>[0]

/** All rules, including those that the trial reports as not checked. */
export const allRules: readonly Rule[] = rulesFor({
  lacks: [],
  create: () => assert.fail('listing rules creates no store'),
})

const noCrash = 'the trial causes no crash or failover'
const noChange = 'the trial changes no settings, roles or addresses'
const noLoss = 'the trial does not drop replies on the network'

/** What no trial does. */
export const neverDone: Lacks = {
  failover: noCrash,
  unfit: noChange,
  otherRole: noChange,
  losePrepareAnswer: noLoss,
  loseCommitAnswer: noLoss,
}

/**
 * Whether a trial can pass although this rule was not checked: no trial checks it, or it is about notifications, which
 * only PostgreSQL has.
 */
export function isExempt(rule: Rule, reason: string): boolean {
  return rule.needs === 'notify' || Object.values(neverDone).includes(reason)
}

/** Ends a rule that can neither pass nor fail. The message is the reason. */
export class NotChecked extends Error {}

/** A rule is still running, so no other rule may use the database. */
export class RuleTimeout extends Error {}

/** The longest rules need about a thousand round trips. */
const ruleTimeoutMs = 120_000

const maxPrepared = 100 // more than any rule prepares

/** Starts a resource, and checks that it has the optional parts without which some rules would pass untested. */
export const startRule: Rule = {
  sentence: 'Starting Verdict on the database',
  async check(fixture, resource) {
    const { store, calls, schedules } = fixture.facts
    const branch = await fixture.open(resource)
    await branch.rollback()
    assert.ok(calls?.bulk !== undefined && schedules !== undefined, "The outbox's tables could not be created or used.")
    const { queues } = await calls.look({ groups: [fixture.group], operations: [] }, 1)
    assert.ok(queues !== undefined, "The outbox's index of queues could not be created or used.")
    const features = {
      store: store !== undefined,
      identify: resource.identify !== undefined,
      snapshot: branch.snapshot !== undefined,
      endReadOnly: branch.endReadOnly !== undefined,
      claimKey: branch.claimKey !== undefined,
      deleteExpiredKeys: resource.deleteExpiredKeys !== undefined,
      claimNew: calls.claimNew !== undefined,
      acceptsAnyName: schedules.acceptsAnyName,
      others: (await schedules.read(fixture.group)).others !== undefined,
    }
    for (const [name, exists] of Object.entries(features))
      assert.ok(exists, `The resource lacks a feature that the rules check: ${name}.`)
  },
}

/**
 * Checks one rule in the scratch database, and stops all instances that it has started.
 * @throws NotChecked, RuleTimeout, or the error that shows a violation
 */
export async function runRule<Session extends object>(rule: Rule, scratch: Scratch<Session>): Promise<void> {
  const instances: Resource<Session>[] = []
  let isOver = false
  const instance = (): Resource<Session> => {
    assert.ok(!isOver, 'the rule has timed out')
    const resource = scratch.instance()
    const start = resource.start.bind(resource)
    resource.start = async () => {
      // The suite calls its participant "payments", and so may a service on this server.
      const facts = await start({ participant: participantOf(scratch.run) })
      if (isOver) await resource.stop()
      return facts
    }
    instances.push(resource)
    return resource
  }
  const check: Rule['check'] = async (fixture, resource) => {
    if (rule.needs === 'lockWaits' && fixture.facts.lockWaits === undefined)
      throw new NotChecked(
        'Verdict cannot read lock waits on this server (MySQL needs performance_schema, and at least 8.0.40, 8.4.3 or 9.1), so only lock timeouts end deadlocks between databases',
      )
    try {
      await rule.check(fixture, resource)
    } finally {
      await discardPrepared(resource).catch(() => {}) // `Scratch.clear` rolls back the rest
    }
  }
  const refuse = (reason: string) => (): Promise<never> => Promise.reject(new NotChecked(reason))
  const store = {
    ...scratch.access,
    isShared: true,
    instance,
    crash: refuse(noCrash),
    // If these three were missing, their rules would return early and seem to pass.
    setDefaultIsolation: refuse(noChange),
    setReadOnly: refuse(noChange),
    setReplaced: refuse(noChange),
    dispose: async (): Promise<void> => {},
  }
  try {
    await withTimeLimit(
      processClock,
      ruleTimeoutMs,
      () => checkRule({ ...rule, check }, { lacks: [], create: async () => store }),
      () => {
        throw new RuleTimeout(`The rule did not end within ${ruleTimeoutMs / 1_000} s.`)
      },
    )
  } finally {
    isOver = true
    await Promise.allSettled(instances.map((resource) => resource.stop()))
  }
}

/** Rolls back prepared branches while their sessions still exist, which is the safest way on MariaDB. */
async function discardPrepared<Session extends object>(resource: Resource<Session>): Promise<void> {
  for (const branch of await resource.inDoubt(0, maxPrepared)) await resource.finish(branch, 'discarded')
}
