import { describe, expect, test } from 'vitest'
import { commits, hasCommit } from '../../compatibility/data/released-sources.ts'
import { checkRaces, failuresOf, seedRange } from './check.ts'
import { generateRace, guardKindOf, guardKinds, onOneDatabase, withDefaultWaits } from './generator.ts'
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

describe.skipIf(!canRunRaces() || !hasCommit(commits['0.8.0']))('with release 0.8.0', () => {
  test('the races are correct on one database, but each kind of guard fails across services', async () => {
    await using end = new AsyncDisposableStack()
    const system = await System.start(end, allParts)
    for (const service of serviceNames.slice(1)) {
      const supported = seeds.filter((seed) => isPostgres(service) || guardKindOf(seed) !== 'advisory-lock')
      const findings = await checkRaces(system, supported, (seed) => onOneDatabase(oldRace(seed), service))
      expect(failuresOf(findings)).toEqual([])
    }
    // A single race can pass by luck, so each kind of guard gets further seeds until it fails.
    const stillPassing = new Set(guardKinds)
    for (const seed of seedRange(1, 10 * guardKinds.length)) {
      if (!stillPassing.has(guardKindOf(seed))) continue
      const [finding] = await checkRaces(system, [seed], () => withoutJobs(oldRace(seed)))
      if (finding?.kind === 'wrong') stillPassing.delete(guardKindOf(seed))
    }
    expect([...stillPassing]).toEqual([])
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
          const message = "postgres-b runs a release before Verdict 0.9, so it cannot honour waitForCommits: 'always'"
          expect(outcomes.get(1)).toEqual({ kind: 'failed', message: expect.stringContaining(message) })
          expect(rows).toEqual([])
        }
      }
    },
  )
})
