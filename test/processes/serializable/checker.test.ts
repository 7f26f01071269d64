import { expect, test } from 'vitest'
import { findAnomalies, type Observed, type Step } from './checker.ts'

const lists = new Map([
  ['x', [1]],
  ['y', [2]],
])
const read = (key: string, ...seen: number[]): Step => ({ key, seen })
const [x, y] = [
  { key: 'x', seen: [], appended: 1 },
  { key: 'y', seen: [], appended: 2 },
]
const committed = (...steps: Step[]): Observed => ({ outcome: 'committed', steps })

test.for<readonly [string, Observed[], string[]]>([
  ['a serial history', [committed(read('y'), x), committed(read('x', 1), y)], []],
  ['write skew', [committed(read('y'), x), committed(read('x'), y)], ['cycle']],
  ['read skew', [committed(x, y), committed(read('x'), read('y', 2))], ['cycle']],
  ['a refusal after read skew', [committed(x, y), { outcome: 'refused', steps: [read('x'), read('y', 2)] }], ['cycle']],
  ['an abort after read skew', [committed(x, y), { outcome: 'aborted', steps: [read('x'), read('y', 2)] }], []],
  ['the read-only anomaly', [committed(read('y'), x), committed(y), committed(read('x'), read('y', 2))], ['cycle']],
  ['half of a commit', [{ outcome: 'unknown', steps: [x, { ...y, appended: 3 }] }], ['1 of 2 appends']],
  ['an append that survives its rollback', [{ ...committed(x), undone: [2] }], ['has kept an undone append']],
  ['a dirty read', [committed(read('x', 3))], ['saw another x']],
])('the checker diagnoses %s', ([, history, expected]) => {
  expect(findAnomalies(history, lists)).toEqual(expected.map((text) => expect.stringContaining(text)))
})
