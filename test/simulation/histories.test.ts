import { describe, expect, test } from 'vitest'
import { type Bias, biases } from './biases.ts'
import { addReached, type Reached, unknown, unreached } from './coverage-report.ts'
import { runHistory } from './history.ts'
import { rareStates } from './states.ts'

/** Seeds that are run each time. They yield first when the time budget in CONTRIBUTING.md is spent. */
const seeds = 40
const seedsPerTest = 20

/** Further seeds, which are run only while a state has not been reached. The first three reach what the others lack, until the protocol changes. */
const spareSeeds = new Set([50, 56, 64, ...Array.from({ length: 40 }, (_, index) => seeds + 1 + index)])

/** How many of a mix's seeds are run each time, unless the mix sets `tested`. `npm run mutants` runs all. */
const seedsOfMix = 5

describe('the whole system, from one seed, under crashes, power cuts, partitions, failovers and replayed messages', () => {
  const reached: Reached = new Map()

  for (let from = 1; from <= seeds; from += seedsPerTest) {
    test(`keeps every promise in the histories ${from} to ${from + seedsPerTest - 1}`, async () => {
      let committed = 0
      for (let seed = from; seed < from + seedsPerTest; seed += 1) {
        const history = await runHistory(seed)
        committed += history.committed
        addReached(reached, history.reached)
      }
      // A storm in which nothing is ever committed would prove nothing.
      expect(committed).toBeGreaterThan(seedsPerTest)
    })
  }

  test.each(Object.entries<Bias>(biases))('keeps every promise of %s', async (_, mix) => {
    const { from, given, tested = seedsOfMix } = mix
    for (let seed = from; seed < from + tested; seed += 1)
      addReached(reached, (await runHistory(seed, { given })).reached)
  })

  test('keeps every promise of groups on Paxos that lose all disks, and go on from a backup on Raft', async () => {
    const given = [
      ['paxos', 1],
      ['backupsPerSecond', 2],
    ] as const
    for (let seed = 1; seed <= 6; seed += 1) addReached(reached, (await runHistory(seed, { given })).reached)
  })

  test('keeps every promise if an operator starts the compensation of a job', async () => {
    const given = biases['clients that defer calls']?.given ?? []
    addReached(reached, (await runHistory(16, { given })).reached)
  })

  test('keeps every promise if a database comes back whose effects end like those of its substitute', async () => {
    expect((await runHistory(9_108_978)).committed).toBeGreaterThan(0)
  })

  test('reaches every state of the protocol that is not rare, and no state that the table lacks', async () => {
    const missing = (): string[] => unreached(reached).filter((state) => !(state in rareStates))
    for (const seed of spareSeeds) if (missing().length > 0) addReached(reached, (await runHistory(seed)).reached)
    expect(missing()).toEqual([])
    expect(unknown(reached)).toEqual([])
  })
})
