import { expect, test } from 'vitest'
import { addReached, type Reached, unreached } from '../coverage-report.ts'
import { waitStates } from '../statement-hooks.ts'
import { keyStates } from './key-checker.ts'
import { runKeyHistory } from './key-history.ts'

/** The first two replay a commit that was in doubt. The others catch the mutants named "key histories". */
const seeds = [1, 7, 15, 16, 18]

test('each key takes effect once, and its replays are true', { timeout: 120_000 }, async () => {
  const reached: Reached = new Map()
  for (const seed of seeds) addReached(reached, (await runKeyHistory(seed)).reached)
  expect(unreached(reached, keyStates)).toEqual([])
})

test('the keys hold while branches wait for earlier commits (R38)', { timeout: 120_000 }, async () => {
  const reached: Reached = new Map()
  for (const seed of [1, 2, 3, 4, 5])
    addReached(reached, (await runKeyHistory(seed, { given: [['hooks', 1]] })).reached)
  expect(unreached(reached, waitStates)).toEqual([])
})

test('a seed always gives the same history', { timeout: 120_000 }, async () => {
  expect((await runKeyHistory(2)).traceHash).toBe((await runKeyHistory(2)).traceHash)
})
