import { expect, test } from 'vitest'
import { addReached, type Reached, unreached } from '../coverage-report.ts'
import { runVisibilityHistory, visibilityStates } from './visibility-history.ts'

test('R38: reads show what earlier holders committed, and what was decided before', { timeout: 240_000 }, async () => {
  const reached: Reached = new Map()
  for (let seed = 1; seed <= 32; seed += 1) addReached(reached, (await runVisibilityHistory(seed)).reached)
  for (const seed of [33, 34])
    addReached(reached, (await runVisibilityHistory(seed, { given: [['listFails', 1]] })).reached)
  expect(unreached(reached, visibilityStates)).toEqual([])
})

test('a seed always gives the same history', async () => {
  expect((await runVisibilityHistory(2)).traceHash).toBe((await runVisibilityHistory(2)).traceHash)
})
