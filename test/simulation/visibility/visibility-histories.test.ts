import { expect, test } from 'vitest'
import { addReached, type Reached, unreached } from '../coverage-report.ts'
import { runVisibilityHistory, visibilityStates } from './visibility-history.ts'

async function findUnreached(afterLocks: 0 | 1): Promise<readonly string[]> {
  const reached: Reached = new Map()
  const given = [['afterLocks', afterLocks]] as const
  for (let seed = 1; seed <= 16; seed += 1) addReached(reached, (await runVisibilityHistory(seed, { given })).reached)
  addReached(reached, (await runVisibilityHistory(21, { given: [...given, ['listFails', 1]] })).reached)
  return unreached(reached, visibilityStates)
}

test('R38: reads after a lock show what earlier holders committed', { timeout: 120_000 }, async () => {
  expect(await findUnreached(1)).toEqual(['read after a call'])
})

test('R38: reads after a call show what was decided before', { timeout: 120_000 }, async () => {
  expect(await findUnreached(0)).toEqual([])
})

test('a seed always gives the same history', async () => {
  expect((await runVisibilityHistory(2)).traceHash).toBe((await runVisibilityHistory(2)).traceHash)
})
