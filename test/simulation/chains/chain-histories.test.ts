import { describe, expect, test } from 'vitest'
import { addReached, type Reached, unreached } from '../coverage-report.ts'
import { chainStates } from './chain-coverage.ts'
import { runChainHistory } from './chain-history.ts'

/** The mutants of call chains cite seeds of this range. */
const seeds = 80
const seedsPerTest = 20

describe('random call trees, under lost, doubled and late messages and dying processes', () => {
  const reached: Reached = new Map()

  for (let from = 1; from <= seeds; from += seedsPerTest) {
    test(`take effect exactly once or not at all in the histories ${from} to ${from + seedsPerTest - 1}`, async () => {
      const ofTest: Reached = new Map()
      for (let seed = from; seed < from + seedsPerTest; seed += 1)
        addReached(ofTest, (await runChainHistory(seed)).reached)
      addReached(reached, ofTest)
      expect(ofTest.get('trees committed')).toBeGreaterThan(seedsPerTest / 2)
    })
  }

  test('reach every counted state of the relay', () => {
    expect(unreached(reached, chainStates)).toEqual([])
  })

  test('have the same history when a seed is run again', async () => {
    expect(await runChainHistory(7)).toEqual(await runChainHistory(7))
  })
})
