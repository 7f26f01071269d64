import { globSync, readFileSync } from 'node:fs'
import { passes } from '../../../test/processes/differential/check.ts'
import { serverNames } from '../../../test/processes/differential/database.ts'
import { diagnoses } from '../../../test/processes/differential/releases/regressions.ts'
import { biases } from '../../../test/simulation/biases.ts'
import type { Overrides } from '../../../test/simulation/history-config.ts'
import { testFiles } from '../../test-runner/test-sets.ts'
import { type Counts, countChaos, countLockedWrites, countPrograms, countRuns, countTests } from './results.ts'

/** A script of package.json. */
export interface Command {
  readonly script: string
  readonly args: readonly (string | number)[]
  readonly env?: Readonly<Record<string, string>>
  readonly count: (output: string) => Counts
}

export interface Part {
  readonly name: string
  /** What its counts mean. */
  readonly unit: string
  readonly usesSeed?: boolean
  /** Whether `--minutes` bounds it. */
  readonly isTimed?: boolean
  /** Each command is requested when the one before has ended. */
  readonly commands: (seed: number, minutes: number) => Iterable<Command>
}

const mutantShares = 6
const slowShares = 8
const versionShares = 2
/** Each share has about 28 days, which take about a minute each. */
const hostShares = 6
const natsVersions = ['2.9.10', '2.15']
/** Most clients use the short path, and meet others that do not. */
const shortPath = ['shortPath', 0.8] as const
const search = { usesSeed: true, isTimed: true }

function tests(name: string, script: string, args: () => readonly string[], env: Command['env'] = {}): Part {
  return { name, unit: 'tests', commands: () => [{ script, args: args(), env, count: countTests }] }
}

function testMode(name: string, mode: string, files: () => readonly string[], env: Command['env'] = {}): Part {
  return tests(name, 'test', () => [`--mode=${mode}`, ...files()], env)
}

/** The test files of `npm test`, or the slow ones, whose path or text matches. */
function testsMatching(pattern: RegExp, isSlow = false): string[] {
  const slow = testFiles('slow')
  return globSync(['packages/*/test/**/*.test.ts', 'test/processes/*/*.test.ts']).filter(
    (file) => slow.includes(file) === isSlow && pattern.test(`${file}\n${readFileSync(file, 'utf8')}`),
  )
}

/** Tests of the wire protocol, logins, permissions, TLS and clusters, and of `verdict server`, which configures nats-server. */
const dependsOnNats = /both-brokers\.ts|configured-nats\.ts|^packages\/broker\/|^test\/processes\/(?:security|server)\//

/** The slow tests that depend on NATS, without the longest ones, which run with one version only. */
const slowNatsTests = (): string[] =>
  testsMatching(dependsOnNats, true).filter((file) => !/(?:\.release|\/night)\.test\.ts$/.test(file))

/** Folders of slow tests that each have a part: `chart` needs further programs, and `trial` takes as long as a share. */
const slowFolders = ['chart', 'trial']
const slowFolderOf = (file: string): string | undefined =>
  slowFolders.find((folder) => file.startsWith(`test/processes/${folder}/`))

/** Divides the files of a test mode into parts. Files of one folder take similar times, so each part gets some from every folder. */
function testShares(mode: string, shares: number, files: () => readonly string[]): Part[] {
  const filesOf = (share: number): string[] =>
    files()
      .toSorted()
      .filter((_, index) => index % shares === share)
  return Array.from({ length: shares }, (_, share) => testMode(`${mode}-${share + 1}`, mode, () => filesOf(share)))
}

/** Runs the simulator of the whole system, with an equal share of the time for each mix. */
function simulator(name: string, mixes: readonly Overrides[]): Part {
  const commands: Part['commands'] = (seed, minutes) =>
    mixes.map((mix) => {
      const range = ['--from', seed, '--seeds', 1_000_000, '--within', (minutes * 60) / mixes.length]
      const args = [...range, ...mix.flatMap((pair) => ['--with', pair.join('=')])]
      return { script: 'simulate', args, count: countRuns }
    })
  return { name: `simulate-${name}`, unit: 'histories', ...search, commands }
}

/** Fills the time with batches of consecutive seeds, for a command without a time limit. The speed of each batch gives the size of the next. */
function batches(name: string, unit: string, least: number, batch: (from: number, seeds: number) => Command): Part {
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
  return { name, unit, ...search, commands }
}

function chaos(name: string, option: string, ...more: readonly string[]): Part {
  const commands: Part['commands'] = (seed, minutes) => [
    { script: 'chaos', args: [option, minutes, '--seed', seed, ...more], count: countChaos },
  ]
  return { name: `chaos-${name}`, unit: 'commits', ...search, commands }
}

/** A test file that takes its first seed from SEED, and the number of seeds from `variable`. */
function seededTest(file: string, variable: string): (from: number, seeds: number) => Command {
  return (from, seeds) => ({
    script: 'test',
    args: [file],
    env: { SEED: String(from), [variable]: String(seeds) },
    count: (output) => {
      const counts = countTests(output)
      return { ...counts, passed: counts.passed > 0 && counts.failed === 0 ? seeds : 0 }
    },
  })
}

/** The parts of the release check. Paths are relative to the root of the repository, where npm runs scripts. */
export const parts: readonly Part[] = [
  ...['npm', 'pnpm'].map((installer) => tests(`previous-${installer}`, 'test:previous', () => [installer])),
  ...testShares('versions', versionShares, () => globSync('test/compatibility/dependencies/**/*.test.ts')),
  testMode('image', 'image', () => []),
  ...testShares('slow', slowShares, () => testFiles('slow').filter((file) => slowFolderOf(file) === undefined)),
  ...slowFolders.map((folder) =>
    testMode(folder, 'slow', () => testFiles('slow').filter((file) => slowFolderOf(file) === folder)),
  ),
  ...natsVersions.flatMap((version) => [
    tests(`nats-${version}`, 'test', () => testsMatching(dependsOnNats), { NATS_VERSION: version }),
    testMode(`nats-slow-${version}`, 'slow', slowNatsTests, { NATS_VERSION: version }),
  ]),
  ...natsVersions.flatMap((version) =>
    Array.from({ length: hostShares }, (_, index) => {
      const args = ['all', '--nats', version, '--share', `${index + 1}/${hostShares}`]
      const commands = (): Command[] => [{ script: 'hosts', args, count: countTests }]
      return { name: `hosts-${version}-${index + 1}`, unit: 'days', commands }
    }),
  ),
  simulator('system', [[]]),
  simulator('mixes', [[['paxos', 1]], ...Object.values(biases).map(({ given }) => given)]),
  ...['chains', 'http', 'deadlocks', 'bursts', 'snapshots'].map((kind) => simulator(kind, [[[kind, 1]]])),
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
    batches(`simulate-${consensus}`, 'histories', 10, (from, seeds) => ({
      script: 'simulate:raft',
      args: ['--consensus', consensus, '--from', from, '--seeds', seeds],
      count: countRuns,
    })),
  ),
  batches('simulate-forming', 'seeds', 200, seededTest('packages/server/test/forming-search', 'FORMING_SEEDS')),
  {
    name: 'properties',
    unit: 'tests',
    usesSeed: true,
    commands: (seed) => {
      const args = testsMatching(/from 'fast-check'|random-text\.ts/)
      return [{ script: 'test', args, env: { SEED: String(seed) }, count: countTests }]
    },
  },
  ...['strict', 'default'].map((mode) =>
    batches(`differential-${mode}`, 'programs', 30, (from, seeds) => ({
      script: 'differential',
      args: ['--mode', mode, '--from', from, '--seeds', seeds],
      count: (output) => countPrograms(output, passes),
    })),
  ),
  batches('differential-layers', 'programs', 30, (from, seeds) => ({
    script: 'differential',
    args: ['--layers', '--from', from, '--seeds', seeds],
    count: (output) => countPrograms(output, passes),
  })),
  ...serverNames.map((server) =>
    batches(`differential-releases-${server}`, 'programs', 20, (from, seeds) => ({
      script: 'differential',
      args: ['--against', 'all', '--server', server, '--from', from, '--seeds', seeds],
      count: (output) => countPrograms(output, diagnoses),
    })),
  ),
  batches('differential-http', 'seeds', 200, seededTest('packages/http/test/differential', 'HTTP_CASES')),
  chaos('calls', '--calls'),
  chaos('mysql', '--mysql'),
  // Only here can a replica outlive its NATS server, or the reverse.
  chaos('plain-nats', '--calls', '--plain-nats'),
  {
    name: 'chaos-locks',
    unit: 'commits',
    isTimed: true,
    commands: (_, minutes) => [{ script: 'chaos', args: ['--locks', '--minutes', minutes], count: countLockedWrites }],
  },
  ...Array.from({ length: mutantShares }, (_, index) => ({
    name: `mutants-${index + 1}`,
    unit: 'mutants',
    commands: () => [{ script: 'mutants', args: ['--share', `${index + 1}/${mutantShares}`], count: countRuns }],
  })),
]
