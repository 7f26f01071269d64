import { expect, test } from 'vitest'
import type { StepResult } from './comparison.ts'
import { describeCosts } from './costs.ts'

function step(name: string, roundTrips: number, cpuMs: number, changes: Partial<StepResult> = {}): StepResult {
  const attempt = { responses: [{ value: null }], rows: [], ledgerEntries: 0, errors: [], forcedAborts: 0 }
  return { ...attempt, name, writes: true, cost: { roundTrips, cpuMs }, ...changes }
}

test('the costs are compared for each writing step that succeeds in both runs', () => {
  const read = step('list', 1, 1, { writes: false })
  const refused = step('refund', 1, 1, { responses: [{ error: 'refused' }] })
  const plain = [step('pay', 4, 10), read, step('refund', 9, 9), step('ship', 10, 20), step('close', 2, 40)]
  const joined = [step('pay', 6, 30), read, refused, step('ship', 10, 30), step('close', 8, 44)]
  const lines = describeCosts(plain, joined).split('\n').slice(2)
  expect(lines.map((line) => line.trim().replaceAll(/ +/g, ' '))).toEqual([
    '4 6 1.50 10 30 3.00 pay',
    '10 10 1.00 20 30 1.50 ship',
    '2 8 4.00 40 44 1.10 close',
    '4 8 1.50 20 30 1.50 median of 3 steps',
  ])
})
