import { describe, expect, test } from 'vitest'
import { addReached, type Reached, unreached } from '../coverage-report.ts'
import { runHttpHistory } from './chain-history.ts'
import { httpStates } from './http-coverage.ts'

/** The mutants of rule H11 cite seeds of this range. */
const seeds = 24

describe('random trees of HTTP requests, with slow, paused, stopping and killed instances', () => {
  test('run each request at most once, and reach every counted state', async () => {
    const reached: Reached = new Map()
    for (let seed = 1; seed <= seeds; seed += 1) addReached(reached, (await runHttpHistory(seed)).reached)
    expect(unreached(reached, httpStates)).toEqual([])
  })

  test('start a job that a stopping instance commits with its last branch', async () => {
    await expect(runHttpHistory(292_914_347)).resolves.toHaveProperty('reached')
  })

  test('have the same history when a seed is run again', async () => {
    expect(await runHttpHistory(7)).toEqual(await runHttpHistory(7))
  })
})
