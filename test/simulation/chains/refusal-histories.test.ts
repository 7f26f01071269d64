import { expect, test } from 'vitest'
import { addReached, type Reached, unreached } from '../coverage-report.ts'
import { runRefusalHistory } from './chain-history.ts'
import { refusalStates } from './refusal-coverage.ts'

/** The mutants of rule C8 cite seeds of this range. */
const seeds = 12

test('random call trees commit nothing of the calls whose refusals they survive (C8)', async () => {
  const reached: Reached = new Map()
  // Any new message changes the history of each seed, so further seeds run while a state is missing.
  for (let seed = 1; seed <= seeds || (seed <= 8 * seeds && unreached(reached, refusalStates).length > 0); seed += 1)
    addReached(reached, (await runRefusalHistory(seed)).reached)
  expect(unreached(reached, refusalStates)).toEqual([])
})
