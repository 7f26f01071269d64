import { describe, expect, test } from 'vitest'
import { addReached, type Reached, unreached } from '../coverage-report.ts'
import { deadlockStates } from './deadlock-checker.ts'
import { runDeadlockHistory } from './deadlock-history.ts'

/** The mutants of deadlock detection cite seeds of this range. */
const seeds = 40

describe('transactions that deadlock across services, or nearly do', () => {
  test(`lose only the youngest of each cycle, and commit exactly once, in the histories 1 to ${seeds}`, async () => {
    const reached: Reached = new Map()
    for (let seed = 1; seed <= seeds; seed += 1) addReached(reached, (await runDeadlockHistory(seed)).reached)
    expect(unreached(reached, deadlockStates)).toEqual([])
  })

  test('have the same history when a seed is run again', async () => {
    expect(await runDeadlockHistory(1)).toEqual(await runDeadlockHistory(1))
  })
})
