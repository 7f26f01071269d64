import { expect, test } from 'vitest'
import { checkRaces, failuresOf, seedRange } from './check.ts'
import { generateRace, generateSlowRace, guardKinds } from './generator.ts'
import { canRunRaces, System } from './system.ts'

/** Three of the races from this seed also fail if a deferred call does not wait. */
const firstSeed = 13

test.skipIf(!canRunRaces())(
  'racing programs have the result of a serial order, with each kind of guard (R38, R39)',
  async () => {
    await using end = new AsyncDisposableStack()
    const system = await System.start(end)
    expect(failuresOf(await checkRaces(system, seedRange(firstSeed, guardKinds.length), generateRace))).toEqual([])
    expect(failuresOf(await checkRaces(system, seedRange(firstSeed, 3), generateSlowRace))).toEqual([])
  },
)
