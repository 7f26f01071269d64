// The parts that search for faults until their time is over.

import { passes } from '../../../test/processes/differential/check.ts'
import { serverNames } from '../../../test/processes/differential/database.ts'
import { diagnoses } from '../../../test/processes/differential/releases/regressions.ts'
import { biases } from '../../../test/simulation/biases.ts'
import type { Overrides } from '../../../test/simulation/history-config.ts'
import type { Command, Part } from './part.ts'
import { countChaos, countLockedWrites, countPrograms, countRuns, countTests } from './results.ts'

/** Most clients use the short path, and meet others that do not. */
const shortPath = ['shortPath', 0.8] as const
/** The leader holds the decision of every interactive transaction. Other mixes hold as in production. */
const manyBatches = ['batches', 2] as const
const chaosRun = { unit: 'commits', entries: ['test/lab/chaos/chaos.ts'], needs: ['servers'] } as const

/** Runs the simulator of the whole system, with an equal share of the time for each mix. */
function simulator(name: string, mixes: readonly Overrides[]): Part {
  const commands: Part['commands'] = (seed, minutes) =>
    mixes.map((mix) => {
      const range = ['--from', seed, '--seeds', 1_000_000, '--within', (minutes * 60) / mixes.length]
      const given = Object.entries({ batches: 1, ...Object.fromEntries(mix) })
      const args = [...range, ...given.flatMap((pair) => ['--with', pair.join('=')])]
      return { script: 'simulate', args, count: countRuns }
    })
  return {
    name: `simulate-${name}`,
    unit: 'histories',
    entries: ['test/simulation/simulate.ts'],
    usesSeed: true,
    commands,
  }
}

/**
 * Fills the time with batches of consecutive seeds, for a command without a time limit. The speed of each batch gives
 * the size of the next.
 */
function batches(part: Omit<Part, 'commands'>, least: number, batch: (from: number, seeds: number) => Command): Part {
  const longestBatchMs = 120_000
  function* commands(seed: number, minutes: number): Iterable<Command> {
    const endMs = performance.now() + minutes * 60_000
    for (let from = seed, seeds = least; performance.now() < endMs; ) {
      const startMs = performance.now()
      yield batch(from, seeds)
      const nowMs = performance.now()
      from += seeds
      seeds = Math.max(least, Math.floor((seeds * Math.min(endMs - nowMs, longestBatchMs)) / (nowMs - startMs)))
    }
  }
  return { ...part, usesSeed: true, commands }
}

function chaos(name: string, option: string, ...more: readonly string[]): Part {
  const commands: Part['commands'] = (seed, minutes) => [
    { script: 'chaos', args: [option, minutes, '--seed', seed, ...more], count: countChaos },
  ]
  return { name: `chaos-${name}`, ...chaosRun, usesSeed: true, commands }
}

/** A test file that takes its first seed from SEED, and the number of seeds from `variable`. */
function seededTest(name: string, file: string, variable: string): Part {
  return batches({ name, unit: 'seeds', entries: [file] }, 200, (from, seeds) => ({
    script: 'test',
    args: [file],
    env: { SEED: String(from), [variable]: String(seeds) },
    count: (output) => {
      const counts = countTests(output)
      return { ...counts, passed: counts.passed > 0 && counts.failed === 0 ? seeds : 0 }
    },
  }))
}

function differential(name: string, least: number, args: readonly string[], correct: readonly string[] = passes): Part {
  const entries = ['test/processes/differential/differential.ts']
  return batches(
    { name: `differential-${name}`, unit: 'programs', entries, needs: ['servers'] },
    least,
    (from, seeds) => ({
      script: 'differential',
      args: [...args, '--from', from, '--seeds', seeds],
      count: (output) => countPrograms(output, correct),
    }),
  )
}

/** All searches. Each check sets its own `searchMinutes`. */
export const searches: readonly Part[] = [
  simulator('system', [[], [manyBatches], [manyBatches, shortPath, ['guarded', 0.8]], [manyBatches, ['snapshots', 1]]]),
  simulator('mixes', [[['paxos', 1]], ...Object.values(biases).map(({ given }) => given)]),
  ...['chains', 'http', 'deadlocks', 'bursts', 'snapshots', 'visibility', 'keys'].map((kind) =>
    simulator(kind, [[[kind, 1]]]),
  ),
  simulator('short-path', [
    [shortPath],
    [shortPath, ['oneShots', 0], ['lone', 0]],
    [shortPath, ['servers', 3]],
    [shortPath, ['backupsPerSecond', 2]],
    ...['chains', 'http', 'deadlocks', 'snapshots'].map((kind): Overrides => [shortPath, [kind, 1]]),
  ]),
  simulator('servers', [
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
      { name: `simulate-${consensus}`, unit: 'histories', entries: ['packages/raft/test/simulation/simulate.ts'] },
      10,
      (from, seeds) => ({
        script: 'simulate:raft',
        args: ['--consensus', consensus, '--from', from, '--seeds', seeds],
        count: countRuns,
      }),
    ),
  ),
  seededTest('simulate-forming', 'packages/server/test/forming-search.test.ts', 'FORMING_SEEDS'),
  ...['strict', 'default'].map((mode) => differential(mode, 30, ['--mode', mode])),
  differential('layers', 30, ['--layers']),
  ...serverNames.map((server) =>
    differential(`releases-${server}`, 20, ['--against', 'all', '--server', server], diagnoses),
  ),
  seededTest('differential-http', 'packages/http/test/differential.integration.test.ts', 'HTTP_CASES'),
  batches(
    { name: 'races', unit: 'races', entries: ['test/processes/races/races.ts'], needs: ['servers'] },
    45,
    (from, seeds) => ({ script: 'races', args: ['--from', from, '--seeds', seeds], count: countRuns }),
  ),
  chaos('calls', '--calls'),
  chaos('mysql', '--mysql'),
  // Only here can a replica outlive its NATS server, or the reverse.
  chaos('plain-nats', '--calls', '--plain-nats'),
  {
    name: 'chaos-locks',
    ...chaosRun,
    commands: (_, minutes) => [{ script: 'chaos', args: ['--locks', '--minutes', minutes], count: countLockedWrites }],
  },
]
