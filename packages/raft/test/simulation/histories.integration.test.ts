import { describe, expect, test } from 'vitest'
import { faultNames } from './faults.ts'
import { firstSeedWithParts, firstSeedWithSpares, runHistory } from './history.ts'
import { takeoverNames } from './slow-takeover.ts'

function firstSeeds(count: number): number[] {
  return Array.from({ length: count }, (_, index) => 1 + index)
}

/**
 * The seeds that CI runs. Seed 21 has a thin link, and seed 34 a silent follower. `npm run lab -- simulate:raft` runs
 * others.
 */
const seeds = firstSeeds(40)

/** Events that the seeds must reach, because they would prove little otherwise. */
const events = [
  'becameLeader',
  'lostQuorum',
  'membershipChanged',
  'removed',
  'transferred',
  'compacted',
  'snapshotInstalled',
] as const

/** Other disturbances of stores and links. */
const disturbances = ['copy', 'hangingReader', 'thinLink', 'restart'] as const

test.each(['raft', 'paxos'] as const)('groups on %s with spare followers keep every promise', async (consensus) => {
  let operations = 0
  for (const offset of firstSeeds(5))
    operations += (await runHistory(firstSeedWithSpares + 2 * offset, undefined, consensus)).operations
  expect(operations).toBeGreaterThan(0)
})

test.each(['raft', 'paxos'] as const)(
  'groups on %s that apply in small parts keep every promise',
  async (consensus) => {
    let operations = 0
    for (const offset of firstSeeds(5))
      operations += (await runHistory(firstSeedWithParts + offset, undefined, consensus)).operations
    expect(operations).toBeGreaterThan(0)
  },
)

describe('groups of replicas, each from one seed', () => {
  const seen = new Set<string>()
  let operations = 0
  let uncertain = 0
  let terms = 0

  test('keep every promise of Raft under all faults', async () => {
    for (const seed of seeds) {
      const history = await runHistory(seed)
      for (const names of [history.faults, history.events]) for (const name of names.keys()) seen.add(name)
      operations += history.operations
      uncertain += history.uncertain
      terms += history.terms
    }
  })

  test('include every fault, with successful operations between them', () => {
    expect([...seen]).toEqual(expect.arrayContaining([...faultNames, ...disturbances, ...takeoverNames, ...events]))
    expect(operations / seeds.length).toBeGreaterThan(100)
    expect(uncertain / seeds.length).toBeGreaterThan(3)
    expect(terms / seeds.length).toBeGreaterThan(3)
  })
})

/** How many histories of Paxos CI runs. */
const paxosSeeds = 20

describe('histories of Paxos, each from one seed', () => {
  const seen = new Set<string>()

  test.each([1, 1 + paxosSeeds / 2])(
    `groups on Paxos keep every promise: ${paxosSeeds / 2} seeds from %i`,
    async (from) => {
      let terms = 0
      for (let seed = from; seed < from + paxosSeeds / 2; seed++) {
        const history = await runHistory(seed, undefined, 'paxos')
        for (const name of history.faults.keys()) seen.add(name)
        terms += history.terms
      }
      expect(terms).toBeGreaterThan(paxosSeeds)
    },
  )

  test('the histories include takeovers with slow links, an uncommitted tail and a lagging candidate', () => {
    expect([...seen]).toEqual(expect.arrayContaining([...takeoverNames]))
  })
})
