import { expect, test } from 'vitest'
import { addReached, type Reached, unreached } from '../coverage-report.ts'
import { runVisibilityHistory, visibilityStates } from './visibility-history.ts'

test('R38: reads after a lock show what earlier holders committed', { timeout: 120_000 }, async () => {
  const reached: Reached = new Map()
  for (let seed = 1; seed <= 16; seed += 1) addReached(reached, (await runVisibilityHistory(seed)).reached)
  addReached(reached, (await runVisibilityHistory(21, { given: [['listFails', 1]] })).reached)
  expect(unreached(reached, visibilityStates)).toEqual([])
})

test('a seed always gives the same history', async () => {
  expect((await runVisibilityHistory(2)).traceHash).toBe((await runVisibilityHistory(2)).traceHash)
})
