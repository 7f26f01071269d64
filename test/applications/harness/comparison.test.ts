import { expect, test } from 'vitest'
import {
  type Attempt,
  type ComparisonRules,
  changedRows,
  findDifferences,
  findUnexpectedEnds,
  type RowChange,
  refusedIndependentCommit,
  type StepResult,
} from './comparison.ts'

const rules: ComparisonRules = { randomKeys: /^token$/, orderedLists: /^lines$/, acceptedDifferences: [] }
const nothing: Attempt = { responses: [], rows: [], ledgerEntries: 0, errors: [], forcedAborts: 0 }
const cleanAbort: Attempt = { ...nothing, forcedAborts: 1 }

const added = (values: object): RowChange => ({ change: 'added', table: 'payment', values })
const returns = (value: unknown): Pick<Attempt, 'responses'> => ({ responses: [{ value }] })
const payment = added({ cents: 300 })
const plain: StepResult = { ...nothing, ...returns('paid'), name: 'pay', writes: true, rows: [payment] }

/** Compares two runs that differ from `plain` as given. The second has also written to the ledger. */
function compare(inPlain: Partial<StepResult>, inOther: Partial<StepResult>, changes?: Partial<ComparisonRules>) {
  const other = { ...plain, ledgerEntries: 1, ...inOther }
  return findDifferences([{ ...plain, ...inPlain }], [other], { ...rules, ...changes }).join('\n')
}

test('equal steps have no difference', () => {
  expect(compare({}, { aborted: cleanAbort })).toBe('')
})

test.each<[string, Partial<StepResult>, string]>([
  ['a changed row', { rows: [added({ cents: 301 })] }, '{"cents":301} instead of added payment {"cents":300}'],
  ['a lost row', { rows: [] }, 'only without Verdict: added payment {"cents":300}'],
  ['a row that is written twice', { rows: [payment, payment] }, 'only with Verdict: added payment {"cents":300}'],
  ['another response', returns('declined'), 'response: [{"value":"declined"}] instead of [{"value":"paid"}]'],
  ['a refusal', { ...nothing, responses: [{ error: 'Aborted' }], errors: ['its cause'] }, 'its cause'],
  ['a lost write of the second service', { ledgerEntries: 0 }, 'the ledger has 0 new rows, not 1'],
  ['a row after an abort', { aborted: { ...cleanAbort, rows: [payment] } }, 'left after the abort: added payment'],
  ['a ledger entry after an abort', { aborted: { ...cleanAbort, ledgerEntries: 1 } }, '1 rows of the ledger'],
  ['an abort that was not the forced one', { aborted: nothing }, 'refused before the forced abort'],
  ['a missing step', { name: 'another' }, 'the step has not run'],
])('the comparison notices %s', (_, step, report) => {
  expect(compare({}, step)).toContain(report)
})

test('a failed step must not write to the second service', () => {
  const failed = { responses: [{ error: 'Invalid' }], rows: [] }
  expect(compare(failed, { ...failed, ledgerEntries: 0 })).toBe('')
  expect(compare(failed, failed)).toContain('the ledger has 1 new rows, not 0')
})

test('the order of a list counts only if the application promises one', () => {
  expect(compare(returns({ lines: [1, 2] }), returns({ lines: [2, 1] }))).toContain('response:')
  expect(compare(returns({ tags: [1, 2] }), returns({ tags: [2, 1] }))).toBe('')
  expect(compare(returns({ tags: [1, 2] }), returns({ tags: [1, 1] }))).toContain('response:')
})

test('random values and times may differ, but must not be missing', () => {
  const row = (token: string | null, at: string) => ({ rows: [added({ id: crypto.randomUUID(), token, at })] })
  expect(compare(row('a', '2027-01-01T10:00:00Z'), row('b', '2027-01-01T10:00:07Z'))).toBe('')
  expect(compare(row('a', '2027-01-01T10:00:00Z'), row(null, '2027-01-01T10:00:00Z'))).toContain('"token":null')
})

test('an accepted difference hides only itself, and must occur', () => {
  const acceptedDifferences = [{ step: 'pay', difference: /^only without Verdict: added payment/, reason: 'A test.' }]
  expect(compare({}, { rows: [] }, { acceptedDifferences })).toBe('')
  expect(compare({}, { rows: [], ledgerEntries: 0 }, { acceptedDifferences })).toContain('the ledger has 0')
  expect(compare({ name: 'buy' }, { name: 'buy', rows: [] }, { acceptedDifferences })).toContain('only without Verdict')
  expect(compare({}, {}, { acceptedDifferences })).toContain('has not occurred')
})

test('a difference that follows an abort is accepted, and must occur, only in the run with aborts', () => {
  const accepting = { acceptedDifferences: [{ step: 'pay', difference: /^response/, followsAbort: true, reason: '' }] }
  expect(compare({}, {}, accepting)).toBe('')
  expect(compare({}, returns('stale'), accepting)).toContain('response:')
  expect(compare({}, { ...returns('stale'), aborted: cleanAbort }, accepting)).toBe('')
  expect(compare({}, { aborted: cleanAbort }, accepting)).toContain('has not occurred')
})

test('an accepted refusal must have its error, and leave nothing', () => {
  const accepting = { acceptedDifferences: [{ step: 'pay', difference: refusedIndependentCommit, reason: 'A test.' }] }
  const errors = ['BranchMisuseError: Code wrote or locked rows through the pool, or in a second transaction']
  const refused = { ...nothing, responses: [{ error: 'Failed' }], errors }
  expect(compare({}, { ...refused, aborted: refused }, accepting)).toBe('')
  expect(compare({}, { ...refused, errors: ['A timeout'] }, accepting)).toContain('nothing written: A timeout')
  expect(compare({}, { ...refused, rows: [payment] }, accepting)).toContain('response:')
  expect(compare({}, { ...refused, aborted: { ...refused, rows: [payment] } }, accepting)).toContain('left after')
})

test('an update is a removed and an added row, and equal rows count one by one', () => {
  const row = (cents: number) => ({ table: 'payment', values: { cents } })
  expect(changedRows([row(1), row(2)], [row(1), row(1), row(3)])).toEqual([
    { ...row(2), change: 'removed' },
    { ...row(1), change: 'added' },
    { ...row(3), change: 'added' },
  ])
})

test('a plain step must write, or fail with the error that the scenario names', () => {
  const failed = { ...plain, responses: [{ error: 'Invalid' }] }
  expect(findUnexpectedEnds([plain, { ...failed, fails: 'Invalid' }])).toEqual([])
  const wrong = [failed, { ...failed, fails: 'Missing' }, { ...plain, fails: 'Invalid' }, { ...plain, rows: [] }]
  expect(findUnexpectedEnds(wrong)).toHaveLength(wrong.length)
})
