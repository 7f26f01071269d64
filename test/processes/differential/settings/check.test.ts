// Gives the oracle invented results.
import { describe, expect, test } from 'vitest'
import { compare, type Failure, type Finding, isWorse, type Observation, passes, type TransactionRun } from './check.ts'

const [logRow, settingRow] = [
  { table: 'log', seen: 'a' },
  { table: 'setting', seen: '' },
]
const onPool: Observation = { reads: ['a', 'b'], rows: [logRow, settingRow] }

const refusal = { reasonCode: 'operation-failed', message: 'In a Verdict transaction both use one connection.' }
const hang = { reasonCode: 'budget-spent', message: 'The budget of the Verdict transaction is spent.' }
const unexpectedErrors: readonly Failure[] = [
  { reasonCode: undefined, message: 'The outcome of the Verdict transaction is in doubt.' },
  { reasonCode: 'operation-failed', message: 'TypeError: x is not a function' },
  { reasonCode: 'resource-refused', message: 'savepoint "s" does not exist' },
]

describe('the comparison with a pool', () => {
  const findingOf = (run: Partial<TransactionRun>): Finding =>
    compare(onPool, { ...onPool, failure: undefined, ...run })

  test('the same result is equal, in any order of the rows', () => {
    expect(findingOf({ rows: [settingRow, logRow] })).toBe('equal')
  })

  test('other settings in a read or a row fail', () => {
    expect(findingOf({ reads: ['a', 'a'] })).toBe('other settings')
    expect(findingOf({ rows: [{ ...logRow, seen: 'b' }, settingRow] })).toBe('other settings')
  })

  test.for([
    ['half a commit', [logRow]],
    ['the other half of a commit', [settingRow]],
    ['a write that took effect twice', [logRow, logRow, settingRow]],
    ['a doubled write in place of a lost one', [logRow, logRow]],
    ['a commit that left nothing', []],
  ] as const)('%s is not atomic', ([, rows]) => {
    for (const reads of [onPool.reads, ['a', 'a']]) expect(findingOf({ reads, rows })).toBe('not atomic')
  })

  test('a lost read fails', () => {
    expect(findingOf({ reads: ['a'] })).toBe('missing or surplus read')
  })

  test('no failure may leave a row', () => {
    for (const failure of [refusal, hang, ...unexpectedErrors])
      expect(findingOf({ failure, rows: [settingRow] })).toBe('trace after an abort')
  })

  test('neither a hang nor an unexpected error counts as a refusal', () => {
    expect(findingOf({ failure: refusal, rows: [] })).toBe('refused')
    expect(findingOf({ failure: hang, rows: [] })).toBe('hang')
    for (const failure of unexpectedErrors) expect(findingOf({ failure, rows: [] })).toBe('unexpected error')
  })
})

test('a finding that fails is worse than each that passes', () => {
  for (const now of ['other settings', 'not atomic', 'trace after an abort', 'hang', 'unexpected error'] as const)
    for (const before of passes) expect([isWorse(now, before), isWorse(before, now)]).toEqual([true, false])
  expect(isWorse('refused', 'equal')).toBe(true)
})
