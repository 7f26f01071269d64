import { describe, expect, test } from 'vitest'
import { commits, hasCommit } from '../../compatibility/data/released-sources.ts'
import { checkRaces, failuresOf, seedRange } from './check.ts'
import {
  generateRace,
  guardKindOf,
  guardKinds,
  isHidden,
  needsPostgres,
  onOneDatabase,
  withDefaultWaits,
} from './generator.ts'
import { isPostgres, type Race, serviceNames } from './programs.ts'
import { canRunRaces, System } from './system.ts'

const seeds = seedRange(1, guardKinds.length)
const oldRace = (seed: number): Race => withDefaultWaits(generateRace(seed))

/** Without deferred calls, only a guard can be the cause of a wrong result. */
function withoutJobs(race: Race): Race {
  return { ...race, programs: race.programs.map(({ job: _job, ...program }) => program) }
}

/** A single race can pass by luck, so each kind of guard gets further seeds until it fails. */
async function neverWrong(system: System, kinds: readonly string[]): Promise<string[]> {
  const stillPassing = new Set(kinds)
  for (const seed of seedRange(1, 40 * guardKinds.length)) {
    if (!stillPassing.has(guardKindOf(seed))) continue
    const [finding] = await checkRaces(system, [seed], () => withoutJobs(oldRace(seed)))
    if (finding?.kind === 'wrong') stillPassing.delete(guardKindOf(seed))
  }
  return [...stillPassing]
}

describe.skipIf(!canRunRaces() || !hasCommit(commits['0.9.0']))('with release 0.9.0', () => {
  test('each guard that does not look like a lock fails across services', async () => {
    await using end = new AsyncDisposableStack()
    expect(await neverWrong(await System.start(end, '0.9.0'), guardKinds.filter(isHidden))).toEqual([])
  })
})

describe.skipIf(!canRunRaces() || !hasCommit(commits['0.8.0']))('with release 0.8.0', () => {
  test('the races are correct on one database, but each kind of guard fails across services', async () => {
    await using end = new AsyncDisposableStack()
    const system = await System.start(end, '0.8.0')
    for (const service of serviceNames.slice(1)) {
      const supported = seeds.filter((seed) => isPostgres(service) || !needsPostgres(guardKindOf(seed)))
      const findings = await checkRaces(system, supported, (seed) => onOneDatabase(oldRace(seed), service))
      expect(failuresOf(findings)).toEqual([])
    }
    expect(await neverWrong(system, guardKinds)).toEqual([])
  })
})
