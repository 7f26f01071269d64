// The searches for faults. The candidate's check replays fixed seeds of each, and the long run gives each fresh seeds
// until its time is over.

import { passes } from '../../../test/processes/differential/check.ts'
import { serverNames } from '../../../test/processes/differential/database.ts'
import { diagnoses } from '../../../test/processes/differential/releases/regressions.ts'
import { biases } from '../../../test/simulation/biases.ts'
import type { Overrides } from '../../../test/simulation/history-config.ts'
import type { Case, Command } from './case.ts'
import { countChaos, countLockedWrites, countPrograms, countRuns, countTests } from './counts.ts'
import { failedSeeds } from './failed-seeds.ts'

interface Search extends Pick<Case, 'part' | 'entries' | 'needs' | 'runs'> {
  /** How many seeds the candidate's check replays, in addition to those that have failed. */
  readonly fixedSeeds: number
  /** Runs these seeds, and always the same ones. */
  readonly replay: (from: number, seeds: number) => readonly Command[]
  /** Runs consecutive seeds until the time is over. */
  readonly search: Case['commands']
}

/** CI runs seeds below this one, so the candidate's check adds to them. */
const firstFixedSeed = 1_000_001
const searchMinutes = 10
/** A chaos run has one seed, which chooses its faults, so only its duration limits it. */
const replayedChaosMinutes = 2

/** Most clients use the short path, and meet others that do not. */
const shortPath = ['shortPath', 0.8] as const
/** The leader holds the decision of every interactive transaction. Other mixes hold as in production. */
const manyBatches = ['batches', 2] as const
const hooks = ['hooks', 1] as const
const chaosRun = { entries: ['test/lab/chaos/chaos.ts'], needs: ['servers'] } as const

/** Runs the simulator of the whole system, with the same seeds or an equal share of the time for each mix. */
function simulator(name: string, fixedSeeds: number, mixes: readonly Overrides[]): Search {
  const inEachMix = (...range: Command['args']): Command[] =>
    mixes.map((mix) => {
      const given = Object.entries({ batches: 1, ...Object.fromEntries(mix) })
      const args = [...range, ...given.flatMap((pair) => ['--with', pair.join('=')])]
      return { script: 'lab', args: ['simulate', ...args], count: countRuns }
    })
  return {
    part: `simulate-${name}`,
    entries: ['test/simulation/simulate.ts'],
    fixedSeeds,
    replay: (from, seeds) => inEachMix('--from', from, '--seeds', seeds),
    search: (seed, minutes) =>
      inEachMix('--from', seed, '--seeds', 1_000_000, '--within', (minutes * 60) / mixes.length),
  }
}

/**
 * Fills the time with batches of consecutive seeds, for a command without a time limit. The speed of each batch gives
 * the size of the next.
 */
function batches(
  common: Omit<Search, 'replay' | 'search'>,
  least: number,
  batch: (from: number, seeds: number) => Command,
): Search {
  const longestBatchMs = 120_000
  function* search(seed: number, minutes: number): Iterable<Command> {
    const endMs = performance.now() + minutes * 60_000
    for (let from = seed, seeds = least; performance.now() < endMs;) {
      const startMs = performance.now()
      yield batch(from, seeds)
      const nowMs = performance.now()
      from += seeds
      seeds = Math.max(least, Math.floor((seeds * Math.min(endMs - nowMs, longestBatchMs)) / (nowMs - startMs)))
    }
  }
  return { ...common, search, replay: (from, seeds) => [batch(from, seeds)] }
}

function chaos(name: string, option: string, ...more: readonly string[]): Search {
  const search = (seed: number, minutes: number): Command[] => [
    { script: 'lab', args: ['chaos', option, minutes, '--seed', seed, ...more], count: countChaos },
  ]
  const replay = (seed: number): Command[] => search(seed, replayedChaosMinutes)
  return { part: `chaos-${name}`, ...chaosRun, runs: 'alone', fixedSeeds: 0, search, replay }
}

/** A test file that takes its first seed from SEED, and the number of seeds from `variable`. */
function seededTest(part: string, fixedSeeds: number, file: string, variable: string): Search {
  const least = 200
  const search = batches({ part, entries: [file], fixedSeeds }, least, (from, seeds) => ({
    script: 'test',
    args: [file],
    env: { SEED: String(from), [variable]: String(seeds) },
    count: (output) => {
      const counts = countTests(output)
      return { ...counts, passed: counts.passed > 0 && counts.failed === 0 ? seeds : 0 }
    },
  }))
  // These tests also require that their seeds reach certain states, which a single seed cannot.
  return { ...search, replay: (from, seeds) => search.replay(from, Math.max(least, seeds)) }
}

/** Each server has its own process, so a run on all of them uses the whole machine. */
function differential(name: string, fixedSeeds: number, args: readonly string[]): Search {
  const entries = ['test/processes/differential/differential.ts']
  const runs = args.includes('--server') ? 'beside-others' : 'alone'
  return batches(
    { part: `differential-${name}`, entries, needs: ['servers'], runs, fixedSeeds },
    20,
    (from, seeds) => ({
      script: 'lab',
      args: ['differential', ...args, '--from', from, '--seeds', seeds],
      count: (output) => countPrograms(output, args.includes('--previous') ? diagnoses : passes),
    }),
  )
}

/** Serializable transactions on real databases. Each run of the test file has one seed. */
function histories(): Search {
  const file = 'test/processes/serializable/histories.slow.test.ts'
  const run = (seed: number): Command => ({
    script: 'test',
    args: [file],
    env: { SEED: String(seed) },
    count: countTests,
  })
  function* search(first: number, minutes: number): Iterable<Command> {
    const endMs = performance.now() + minutes * 60_000
    for (let seed = first; performance.now() < endMs; seed += 1) yield run(seed)
  }
  return {
    part: 'histories',
    entries: [file],
    needs: ['servers'],
    fixedSeeds: 0,
    search,
    replay: (seed) => [run(seed)],
  }
}

const searches: readonly Search[] = [
  simulator('system', 25, [
    [],
    [hooks],
    [manyBatches],
    [manyBatches, shortPath, ['guarded', 0.8]],
    [manyBatches, ['snapshots', 1]],
    [['oldFormat', 1]],
    [['oldFormat', 2]],
  ]),
  simulator('mixes', 2, [[['paxos', 1]], ...Object.values(biases).map(({ given }) => given)]),
  ...Object.entries({ chains: 500, http: 250, deadlocks: 250, snapshots: 500, visibility: 250, refusals: 250 }).map(
    ([kind, seeds]) => simulator(kind, seeds, [[[kind, 1]]]),
  ),
  ...Object.entries({ bursts: 30, keys: 100 }).map(([kind, seeds]) =>
    simulator(kind, seeds, [[[kind, 1]], [[kind, 1], hooks]]),
  ),
  simulator('workflows', 100, [[['workflows', 1]]]),
  simulator('short-path', 25, [
    [shortPath],
    [shortPath, ['oneShots', 0], ['lone', 0]],
    [shortPath, ['servers', 3]],
    [shortPath, ['backupsPerSecond', 2]],
    ...['chains', 'http', 'deadlocks', 'snapshots'].map((kind): Overrides => [shortPath, [kind, 1]]),
  ]),
  simulator('servers', 20, [
    [['servers', 3]],
    [['servers', 5]],
    [
      ['servers', 3],
      ['guarded', 0.8],
    ],
    ...['chains', 'http', 'deadlocks', 'snapshots'].map(
      (kind): Overrides => [
        ['servers', 3],
        [kind, 1],
      ],
    ),
  ]),
  ...['raft', 'paxos'].map((consensus) =>
    batches(
      { part: `simulate-${consensus}`, entries: ['packages/raft/test/simulation/simulate.ts'], fixedSeeds: 60 },
      10,
      (from, seeds) => ({
        script: 'lab',
        args: ['simulate:raft', '--consensus', consensus, '--from', from, '--seeds', seeds],
        count: countRuns,
      }),
    ),
  ),
  seededTest('simulate-forming', 500, 'packages/server/test/forming-search.test.ts', 'FORMING_SEEDS'),
  differential('programs', 60, []),
  differential('layers', 30, ['--layers']),
  ...serverNames.map((server) =>
    differential(`releases-${server}`, server === 'postgres' ? 20 : 0, ['--previous', '--server', server]),
  ),
  seededTest('differential-http', 2_000, 'packages/http/test/differential.integration.test.ts', 'HTTP_CASES'),
  seededTest('streams', 2_000, 'test/processes/streams/streams.test.ts', 'STREAM_SEEDS'),
  batches(
    { part: 'races', entries: ['test/processes/races/races.ts'], needs: ['servers'], fixedSeeds: 45 },
    45,
    (from, seeds) => ({ script: 'lab', args: ['races', '--from', from, '--seeds', seeds], count: countRuns }),
  ),
  histories(),
  chaos('calls', '--calls'),
  chaos('mysql', '--mysql'),
  // Only here can a replica outlive its NATS server, or the reverse.
  chaos('plain-nats', '--calls', '--plain-nats'),
]

function caseOf({ part, entries, needs = [], runs = 'beside-others' }: Search): Omit<Case, 'name' | 'commands'> {
  return { part, entries, needs, runs }
}

function replaysOf(search: Search): Case[] {
  const { part, fixedSeeds, replay } = search
  const fixed = { name: `${fixedSeeds} fixed seeds`, commands: () => replay(firstFixedSeed, fixedSeeds) }
  const failed = (failedSeeds[part] ?? []).map((seed) => ({ name: `seed ${seed}`, commands: () => replay(seed, 1) }))
  return [...(fixedSeeds > 0 ? [fixed] : []), ...failed].map((one) => ({ ...caseOf(search), ...one }))
}

/** The cases of the candidate's check: the fixed range of each search, and each seed that has ever failed. */
export const replays: readonly Case[] = searches.flatMap(replaysOf)

/** A search runs alone, because it gets a fixed time. */
const fresh = { name: 'fresh seeds', searchMinutes, runs: 'alone' } as const

/** The cases of the long run. */
export const freshSearches: readonly Case[] = [
  ...searches.map((search) => ({ ...caseOf(search), ...fresh, usesSeed: true, commands: search.search })),
  {
    part: 'chaos-locks',
    ...chaosRun,
    ...fresh,
    commands: (_, minutes) => [
      { script: 'lab', args: ['chaos', '--locks', '--minutes', minutes], count: countLockedWrites },
    ],
  },
]
