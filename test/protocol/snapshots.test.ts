import { describe, expect, test } from 'vitest'
import { type SnapshotRule, type SnapshotScenario, searchSnapshots } from './snapshot-model.ts'

const scenarios = {
  'a change of leader': { transfer: 'this group', fault: 'election' },
  'a resolved branch': { transfer: 'this group', fault: 'resolve' },
  'a restored group': { transfer: 'this group', fault: 'restore' },
  'a second group': { transfer: 'another group' },
  'two one-phase commits': { writes: ['one-phase', 'one-phase'] },
  'a plain write before a one-phase commit': { writes: ['plain', 'one-phase'] },
  'a plain write after a one-phase commit': { writes: ['one-phase', 'plain'] },
} satisfies Record<string, SnapshotScenario>

const half = 'half of a transaction'
const effect = 'an effect without its cause'
const missing = 'a commit before the call is missing'

/** Each rule, a scenario that needs it, and what a snapshot shows without it. */
const needs: readonly (readonly [SnapshotRule, keyof typeof scenarios, anomaly: string])[] = [
  ['the barrier holds decisions, not deliveries', 'a resolved branch', half],
  ['lift confirms only a barrier that still stands', 'a resolved branch', half],
  ['lift names its barrier by a token', 'a resolved branch', half],
  ['lift is confirmed after a leadership check', 'a change of leader', missing],
  ['no listed branch has a commit record', 'a resolved branch', missing],
  ['no listed branch is unaccounted', 'a restored group', half],
  ['branches are listed before the pin', 'a resolved branch', half],
  ['rows of other groups are refused', 'a second group', half],
  ['one-phase commits wait at the gate', 'two one-phase commits', effect],
  ['a gate that has timed out spoils the attempt', 'two one-phase commits', effect],
  ['all gates close before any pin', 'a plain write before a one-phase commit', effect],
  ['no gate reopens before all pins', 'a plain write after a one-phase commit', effect],
]

describe('the model of snapshots', () => {
  test.each(Object.entries<SnapshotScenario>(scenarios))('has no anomaly in any state with %s', (name, scenario) => {
    const { counterexample, states, accepted } = searchSnapshots(scenario)
    console.log(`snapshots with ${name}: ${states} states`)
    expect(counterexample).toBeUndefined()
    expect(accepted).toBeGreaterThan(0)
  })

  test.each(needs)('has an anomaly without the rule that %s', (rule, name, anomaly) => {
    expect(searchSnapshots(scenarios[name], rule).counterexample?.what).toBe(anomaly)
  })

  test('has no anomaly if hold does not wait for earlier commits, which only saves retries', () => {
    const { counterexample, accepted } = searchSnapshots(
      scenarios['a restored group'],
      'hold waits for earlier commits',
    )
    expect(counterexample).toBeUndefined()
    expect(accepted).toBeGreaterThan(0)
  })

  test('shows that the order of two plain writes is not guaranteed', () => {
    expect(searchSnapshots({ writes: ['plain', 'plain'] }).counterexample?.what).toBe(effect)
  })
})
