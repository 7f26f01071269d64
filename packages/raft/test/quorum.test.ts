import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { majorityOf, reachedByMajority, tally } from '../src/core/leader/quorum.ts'
import type { Ballot } from '../src/core/leader/state.ts'

const values = fc.array(fc.nat(20), { minLength: 1, maxLength: 7 })
const ballots = fc.array(fc.constantFrom<Ballot>('pending', 'granted', 'refused'), { minLength: 1, maxLength: 7 })

test('any two majorities share a member', async () => {
  await fc.assert(fc.property(fc.integer({ min: 1, max: 9 }), (members) => 2 * majorityOf(members) > members))
})

test('a majority is no larger than necessary: an odd group tolerates the loss of just under half', () => {
  expect([1, 2, 3, 4, 5, 7].map(majorityOf)).toEqual([1, 2, 2, 3, 3, 4])
})

test('a majority has reached the highest value that a majority is not below', async () => {
  await fc.assert(
    fc.property(values, (reached) => {
      const result = reachedByMajority(reached)
      const atLeast = (value: number): number => reached.filter((one) => one >= value).length
      expect(atLeast(result)).toBeGreaterThanOrEqual(majorityOf(reached.length))
      expect(atLeast(result + 1)).toBeLessThan(majorityOf(reached.length))
    }),
  )
})

test('an election is decided exactly when the pending votes cannot change it', async () => {
  const outcomes = (cast: readonly Ballot[]): ReadonlySet<boolean> => {
    const needed = majorityOf(cast.length)
    const granted = cast.filter((ballot) => ballot === 'granted').length
    const pending = cast.filter((ballot) => ballot === 'pending').length
    return new Set([granted >= needed, granted + pending >= needed])
  }
  await fc.assert(
    fc.property(ballots, (cast) => {
      const possible = outcomes(cast)
      const expected = possible.size === 2 ? 'open' : possible.has(true) ? 'won' : 'lost'
      expect(tally(cast)).toBe(expected)
    }),
  )
})
