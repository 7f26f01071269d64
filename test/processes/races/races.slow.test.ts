import { describe, expect, test } from 'vitest'
import type { Mutant } from '../../mutants/mutant.ts'
import { lists } from '../../mutants/mutant-lists.ts'
import { checkRaces, failuresOf, seedRange } from './check.ts'
import { generateRace, guardKindOf, guardKinds, needsPostgres, onOneDatabase } from './generator.ts'
import { isPostgres, type Race, serviceNames } from './programs.ts'
import { canRunRaces, System } from './system.ts'

const seeds = seedRange(1, guardKinds.length)

/** A single race can pass by luck, so each kind of guard gets further seeds until it fails. */
const furtherSeeds = seedRange(1, 40 * guardKinds.length)

function mutantOf(fault: string): Mutant {
  const mutant = Object.values(lists)
    .flat()
    .find((each) => each.fault === fault)
  if (mutant === undefined) throw new Error(`There is no mutant "${fault}".`)
  return mutant
}

/** Without deferred calls, only a guard can be the cause of a wrong result. */
function withoutJobs(race: Race): Race {
  return { ...race, programs: race.programs.map(({ job: _job, ...program }) => program) }
}

async function isWrong(system: System, seed: number): Promise<boolean> {
  const [finding] = await checkRaces(system, [seed], () => withoutJobs(generateRace(seed)))
  return finding?.kind === 'wrong'
}

describe.skipIf(!canRunRaces())('with a mutant', () => {
  test('the races are correct on one database, but each kind of guard fails if no branch waits', async () => {
    await using end = new AsyncDisposableStack()
    const system = await System.start(end, mutantOf('R38: no branch waits'))
    for (const service of serviceNames.slice(1)) {
      const supported = seeds.filter((seed) => isPostgres(service) || !needsPostgres(guardKindOf(seed)))
      const findings = await checkRaces(system, supported, (seed) => onOneDatabase(generateRace(seed), service))
      expect(failuresOf(findings)).toEqual([])
    }
    const stillPassing = new Set(guardKinds)
    for (const seed of furtherSeeds)
      if (stillPassing.has(guardKindOf(seed)) && (await isWrong(system, seed))) stillPassing.delete(guardKindOf(seed))
    expect([...stillPassing]).toEqual([])
  })

  test('a race fails if only the first call of a branch waits', async () => {
    await using end = new AsyncDisposableStack()
    const system = await System.start(end, mutantOf('R38: a later call does not wait'))
    let hasFailed = false
    for (const seed of furtherSeeds) hasFailed ||= await isWrong(system, seed)
    expect(hasFailed).toBe(true)
  })
})
