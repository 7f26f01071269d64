import { expect, test } from 'vitest'
import { checkRaces, failuresOf, seedRange } from './check.ts'
import { generateRace, guardKinds } from './generator.ts'
import { canRunRaces, System } from './system.ts'

/** Three of the races from this seed also fail if a deferred call does not wait. */
const firstSeed = 13

test.skipIf(!canRunRaces())(
  'racing programs have the result of a serial order, with each kind of guard (R38, R39)',
  async () => {
    await using end = new AsyncDisposableStack()
    const findings = await checkRaces(await System.start(end), seedRange(firstSeed, guardKinds.length), generateRace)
    expect(failuresOf(findings)).toEqual([])
  },
)
