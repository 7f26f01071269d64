import { describe, expect, test } from 'vitest'
import { manyCopies } from '../biases.ts'
import { addReached, type Reached, unreached } from '../coverage-report.ts'
import { chainStates } from './chain-coverage.ts'
import { runChainHistory } from './chain-history.ts'

/** The mutants of call chains cite seeds of this range, and the single seeds below. */
const seeds = 60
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

  test.each([
    ['a delegation follows a gap', 62, []],
    ['a call reverses the direction of one that has ended', 82, []],
    ['a copy that is not pinned sends the next delegation first', 274, manyCopies],
    ['a copy that is not pinned returns its value first', 313, []],
    ['the owner aborts without knowing a branch whose only delegation was lost', 7_101_620, []],
    ['another instance commits a branch that has deferred a call', 417_887_597, []],
    ['an instance inquires about its branch after the record has been deleted', 417_880_518, []],
  ])('keep every promise if %s', async (_, seed, given) => {
    const history = await runChainHistory(seed, { given })
    expect(history.reached.get('C1 first call delegated')).toBeGreaterThan(1)
    addReached(reached, history.reached)
  })

  test('reach every counted state of the delegation', async () => {
    // Any new message changes the history of each seed, so further seeds run while a state is missing.
    for (let seed = seeds + 1; seed <= 4 * seeds && unreached(reached, chainStates).length > 0; seed += 1)
      addReached(reached, (await runChainHistory(seed, { given: seed % 2 === 0 ? manyCopies : [] })).reached)
    expect(unreached(reached, chainStates)).toEqual([])
  })

  test('have the same history when a seed is run again', async () => {
    expect(await runChainHistory(7)).toEqual(await runChainHistory(7))
  })
})
