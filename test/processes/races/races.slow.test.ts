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
import { isPostgres, type Program, plainProgram, type Race, type Step, serviceNames } from './programs.ts'
import { allParts, canRunRaces, type Part, System } from './system.ts'

const seeds = seedRange(1, guardKinds.length)
const oldRace = (seed: number): Race => withDefaultWaits(generateRace(seed))

/** Without deferred calls, only a guard can be the cause of a wrong result. */
function withoutJobs(race: Race): Race {
  return { ...race, programs: race.programs.map(({ job: _job, ...program }) => program) }
}

async function expectCommits(system: System): Promise<void> {
  const findings = await checkRaces(system, seeds, oldRace)
  expect(failuresOf(findings.filter(({ kind }) => kind === 'failed'))).toEqual([])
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
    expect(await neverWrong(await System.start(end, allParts, '0.9.0'), guardKinds.filter(isHidden))).toEqual([])
  })

  test('locks stay right beside its services and its coordinator, and all programs commit', async () => {
    await using end = new AsyncDisposableStack()
    const system = await System.start(end, ['postgres-b', 'mysql', 'coordinator'], '0.9.0')
    const withLocks = seeds.filter((seed) => !isHidden(guardKindOf(seed)))
    expect(failuresOf(await checkRaces(system, withLocks, generateRace))).toEqual([])
    await expectCommits(system)
  })

  test('its callers get the right result from an upgraded service', async () => {
    await using end = new AsyncDisposableStack()
    const system = await System.start(end, ['postgres-a', 'coordinator'], '0.9.0')
    const raceAt = (seed: number): Race => {
      const service = serviceNames[1 + (seed % 3)] ?? 'mysql'
      const steps: Step[] = ['trigger', { service, via: 'route', steps: ['sum-entries', 'add-entry'] }]
      return { programs: [1, 2, 3].map((id) => plainProgram(id, 'postgres-a', steps)), delaysMs: { [service]: 70 } }
    }
    expect(failuresOf(await checkRaces(system, seedRange(1, 9), raceAt))).toEqual([])
  })
})

describe.skipIf(!canRunRaces() || !hasCommit(commits['0.8.0']))('with release 0.8.0', () => {
  test('the races are correct on one database, but each kind of guard fails across services', async () => {
    await using end = new AsyncDisposableStack()
    const system = await System.start(end, allParts)
    for (const service of serviceNames.slice(1)) {
      const supported = seeds.filter((seed) => isPostgres(service) || !needsPostgres(guardKindOf(seed)))
      const findings = await checkRaces(system, supported, (seed) => onOneDatabase(oldRace(seed), service))
      expect(failuresOf(findings)).toEqual([])
    }
    expect(await neverWrong(system, guardKinds)).toEqual([])
  })

  const mixes: readonly (readonly Part[])[] = [
    ['postgres-b', 'mariadb'],
    ['postgres-b', 'mysql', 'coordinator'],
  ]
  test.for(mixes.map((old) => ({ old })))(
    "programs commit beside $old, unless they have waitForCommits: 'always'",
    async ({ old }) => {
      await using end = new AsyncDisposableStack()
      const system = await System.start(end, old)
      await expectCommits(system)

      for (const via of ['operation', 'route'] as const) {
        const call: Step = { service: 'postgres-b', via, steps: ['add-entry'] }
        const chain: Step = { service: old.includes('mysql') ? 'mariadb' : 'mysql', via, steps: ['add-entry', call] }
        for (const step of [call, chain]) {
          const program: Program = {
            ...plainProgram(1, 'postgres-a', ['add-entry', step]),
            options: { waitForCommits: 'always' },
          }
          const { outcomes, rows } = await system.run({ programs: [program], delaysMs: {} })
          const message = "postgres-b does not implement waitForCommits, so it cannot honour 'always'"
          expect(outcomes.get(1)).toEqual({ kind: 'failed', message: expect.stringContaining(message) })
          expect(rows).toEqual([])
        }
      }
    },
  )
})
