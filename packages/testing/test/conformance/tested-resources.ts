import assert from 'node:assert/strict'
import { type Capability, checkRule, describeResource, type ResourceHarness, type TestRunner } from '@verdict/testing'
import { storesKeys } from '../../src/conformance/idempotency-key-rules.ts'
import type { Rule } from '../../src/conformance/rule.ts'

/** A resource that the suite runs against, in the words of the table in README.md. */
export interface TestedResource {
  readonly title: string
  /** How a rule about a crash, a lost reply or a failover is tested. */
  readonly crash: string
  readonly lostReply: string
  readonly failover: string
  /** The capabilities that it lacks. Rules that need them are skipped. */
  readonly lacks: Readonly<Partial<Record<Capability, string>>>
}

const server = { crash: 'server killed', lostReply: 'connection cut' }

const mysql = {
  ...server,
  failover: 'restarted as another server',
  lacks: { notify: 'has no notifications', otherRole: 'lets any user end a branch' },
}

export const testedResources = {
  postgres: { ...server, title: 'PostgreSQL', failover: 'standby promoted', lacks: {} },
  mysql: { ...mysql, title: 'MySQL' },
  mariadb: { ...mysql, title: 'MariaDB' },
  lmdb: {
    title: 'LMDB',
    crash: 'file copied while in use',
    lostReply: '',
    failover: '',
    lacks: {
      notify: 'has no notifications',
      otherRole: 'has no roles',
      spoil: 'refuses no written data',
      losePrepareAnswer: 'has no connection',
      loseCommitAnswer: 'has no connection',
      failover: 'has no standby',
    },
  },
  simulated: {
    title: 'in memory, for tests',
    crash: 'simulated',
    lostReply: 'simulated',
    failover: 'simulated',
    lacks: { unfit: 'not tested', bytes: 'not tested' },
  },
} satisfies Record<string, TestedResource>

/** The form in which the suite takes what a resource lacks. */
export function lacksOf({ lacks }: TestedResource): readonly Capability[] {
  return Object.keys(lacks) as Capability[]
}

/**
 * Runs the rules on a resource. Those about deferred calls and lock waits pass trivially without the feature, so the
 * table's entries for them are tested too.
 */
export function describeTested<Session extends object>(
  name: keyof typeof testedResources,
  harness: Omit<ResourceHarness<Session>, 'lacks'>,
  runner: TestRunner,
): void {
  const tested = { ...harness, lacks: lacksOf(testedResources[name]) }
  describeResource(name, tested, runner)
  const keepsCalls = !tested.lacks.includes('calls')
  const title = `${name} keeps ${keepsCalls ? '' : 'no '}calls after the commit, as listed in the table of resources`
  const check: Rule['check'] = async ({ facts }) => assert.equal(facts.calls !== undefined, keepsCalls)
  runner.test(title, () => checkRule({ sentence: title, check }, tested))
  const hasKeys: Rule = {
    sentence: `${name} has the methods without which the rules for idempotency keys pass untested`,
    check: async (_, resource) => assert.ok(await storesKeys(resource)),
  }
  runner.test(hasKeys.sentence, () => checkRule(hasKeys, tested))
  // It shows its lock waits only with the performance schema, which its suite turns on for these rules.
  if (name === 'mysql') return
  const sentence = `${name} has lockWaits unless the table of resources says otherwise`
  const checkWaits: Rule['check'] = async ({ facts }) =>
    assert.equal(facts.lockWaits === undefined, tested.lacks.includes('lockWaits'))
  runner.test(sentence, () => checkRule({ sentence, check: checkWaits }, tested))
}
