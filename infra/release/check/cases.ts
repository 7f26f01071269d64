// Divides the cases between the check of a release candidate and the long run.

import { spawnSync } from 'node:child_process'
import { previousCommit } from '../../../test/compatibility/data/released-sources.ts'
import { expandFamilies } from '../../../test/hosts/all-scenarios.ts'
import { nodeLines } from '../../servers/node-versions.ts'
import { testsOfPatches } from '../../test-runner/node-patches.ts'
import { isTimed, setOf, type TestSet, testFiles, testSets } from '../../test-runner/test-sets.ts'
import { recipesFolder, subjects } from '../previous/subjects.ts'
import type { Case, Command } from './case.ts'
import { countPath, countRuns, countScenario, countStates } from './counts.ts'
import type { Tree } from './fingerprint.ts'
import { freshSearches, replays } from './searches.ts'

const imageNats = '2.15'
const oldestNats = '2.9.10'
/** The version in the Compose files. */
const composePostgres = '18'
const mutantShares = 8
/** CI has run all tests on a release of this line of Node. */
const lineOfCi = '26'

/** Tests of the wire protocol, logins, permissions, TLS, clusters and `verdict server`, which configures NATS. */
const dependsOnNats = /both-brokers\.ts|configured-nats\.ts|^packages\/broker\/|^test\/processes\/(?:security|server)\//
/** The longest of those tests run only in the part `slow`, with the machine's version of NATS. */
const runsWithOneNats = /\/(?:fleet|moving|recover|recover-postgres|stops|operator-repairs)\.[\w.]*test\.ts$/

/** Tests of the PostgreSQL resource, and of serializable transactions, which depend on details of the server. */
const dependsOnPostgres = /^packages\/postgres\/test\/|^test\/processes\/serializable\//

/** Tests of CI that are skipped without root or without a system tool. */
const needsPrivileges = /getuid\?\.|'unshare'|whyNoHosts\(|SmallDisk\.mount|'strace'/

/** Slow tests that have their own part, because they need further programs or belong to the long run. */
const slowFolders = {
  chart: 'test/deployment/chart/',
  trial: 'test/processes/trial/',
  readme: 'test/processes/install/readme-commands.',
  npm: 'test/processes/install/npm-versions.',
}

/**
 * Slow tests that only the long run has, so that the candidate's check fits into two hours. They test Verdict together
 * with other products and tools, or they test the test tools themselves.
 */
const slowOfLongRun = [
  'test/processes/recipes/',
  'test/processes/changing/',
  'test/processes/rollouts/',
  'test/processes/rehearsal/',
  'test/processes/console/',
  'test/processes/telemetry/',
  'test/processes/install/test-runners.',
  'test/processes/races/',
  'test/processes/differential/',
  'test/lab/',
  'test/mutants/',
]

const allTests = testFiles(...testSets)
const filesOf = (...sets: readonly TestSet[]): string[] => allTests.filter((file) => sets.includes(setOf(file)))
const slowFolder = (name: keyof typeof slowFolders): string[] =>
  filesOf('slow').filter((file) => file.startsWith(slowFolders[name]))

/** The test files of these sets whose path or text matches. */
function filesMatching(tree: Tree, pattern: RegExp, ...sets: readonly TestSet[]): string[] {
  return filesOf(...sets).filter((file) => pattern.test(`${file}\n${tree.get(file)?.text}`))
}

function testCommand(file: string, env: Command['env'] = {}): Command {
  return { script: 'test', args: [file], env: { ...env, COUNT_FILES: '1' }, count: (output) => countPath(output, file) }
}

/** One case for each file. Most files of CI take less time than a start of the test runner, so they run in batches. */
function tests(part: string, files: readonly string[], env?: Command['env'], changes: Partial<Case> = {}): Case[] {
  if (files.length === 0) throw new Error(`The part ${part} has no test files. Correct its pattern in cases.ts.`)
  return files.map((file) => {
    const isOfCi = setOf(file) === 'quick' || setOf(file) === 'integration'
    return {
      part,
      name: file,
      entries: [file],
      needs: setOf(file) === 'slow' ? ['servers', 'tools'] : ['servers'],
      maySkip: true,
      runs: isOfCi ? 'in-batch' : isTimed(file) ? 'alone' : 'beside-others',
      commands: () => [testCommand(file, env)],
      ...changes,
    }
  })
}

/** The README's commands in a clone, on the newest release of a line of Node. They include the quick tests. */
function readme(line: string): Case[] {
  const files = slowFolder('readme')
  const entries = [...files, ...filesOf('quick')]
  return tests(`readme-${line}`, files, { NODE_LINE: line }, { entries, needs: [], maySkip: false, runs: 'alone' })
}

/** The tests of the code that patches Node, on the newest release of a line of Node. */
function patches(line: string): Case[] {
  return tests(`node-${line}`, testsOfPatches()).map((one) => ({
    ...one,
    runs: 'in-batch',
    commands: () => [{ ...testCommand(one.name), script: 'test:node', args: [line, one.name] }],
  }))
}

function natsTests(tree: Tree, version: string): Case[] {
  const files = filesMatching(tree, dependsOnNats, 'quick', 'integration', 'slow')
  return tests(
    `nats-${version}`,
    files.filter((file) => setOf(file) !== 'slow' || !runsWithOneNats.test(file)),
    { NATS_VERSION: version },
  )
}

/** Divides the slow files that have no part of their own. The candidate's check runs a NATS test in its `nats` part. */
function slowFiles(tree: Tree): { readonly candidate: readonly string[]; readonly long: readonly string[] } {
  const isIn = (folders: readonly string[], file: string): boolean => folders.some((folder) => file.startsWith(folder))
  const ofLongRun = [...slowOfLongRun, ...natsTests(tree, imageNats).map(({ name }) => name)]
  const files = filesOf('slow').filter((file) => !isIn(Object.values(slowFolders), file))
  const { candidate = [], long = [] } = Object.groupBy(files, (file) => (isIn(ofLongRun, file) ? 'long' : 'candidate'))
  return { candidate, long }
}

/** The test files of the previous release's recipes. A clone that lacks its commit gets the whole subject instead. */
function previousRecipes(): string[] {
  const { stdout } = spawnSync('git', ['ls-tree', '--name-only', previousCommit, recipesFolder], { encoding: 'utf8' })
  return stdout.match(/^.*\.test\.ts$/gm) ?? ['recipes']
}

/** The examples and the manual of the previous release. A case is a subject, or one file of the recipes. */
function previous(tree: Tree): Case[] {
  const harness = [...tree.keys()].filter((path) => path.startsWith('infra/release/previous/'))
  const names = Object.keys(subjects).flatMap((name) => (name === 'recipes' ? previousRecipes() : name))
  return names.map((name) => ({
    part: 'previous',
    name,
    entries: [
      ...harness,
      'infra/release/pack.ts',
      'CHANGELOG.md',
      'test/repository/public-names.txt',
      'test/compatibility/data/released-sources.ts',
    ],
    needs: ['servers', 'tools'],
    maySkip: true,
    runs: 'in-batch',
    commands: () => [{ script: 'test:previous', args: [name], count: (output) => countPath(output, name) }],
  }))
}

function hosts(version: string, scenarios: readonly string[]): Case[] {
  return expandFamilies(scenarios).map((name) => ({
    part: `hosts-${version}`,
    name,
    entries: ['test/hosts/hosts.ts'],
    runs: 'in-batch',
    commands: () => [
      { script: 'lab', args: ['hosts', `--nats=${version}`, name], count: (output) => countScenario(output, name) },
    ],
  }))
}

function properties(tree: Tree): Case[] {
  const files = filesMatching(tree, /from 'fast-check'|random-text\.ts/, 'quick', 'integration')
  return tests('properties', files).map((one) => ({
    ...one,
    usesSeed: true,
    runs: 'beside-others',
    commands: (seed) => [testCommand(one.name, { SEED: String(seed) })],
  }))
}

/** The searches of all states, with wider bounds than in CI. */
const models: readonly Case[] = [
  {
    part: 'model',
    name: 'the commit protocol',
    entries: ['test/protocol/model.ts'],
    commands: () => [{ script: 'lab', args: ['model', '--large'], count: countStates }],
  },
  {
    part: 'model',
    name: 'consensus',
    entries: ['packages/raft/test/search/every-state.ts'],
    commands: () => [{ script: 'lab', args: ['model:raft'], count: countStates }],
  },
]

function mutants(): Case[] {
  return Array.from({ length: mutantShares }, (_, index) => ({
    part: `mutants-${index + 1}`,
    name: 'a share of each list',
    entries: ['test/mutants/mutants.ts', ...allTests],
    needs: ['servers'],
    runs: 'alone',
    commands: () => [{ script: 'lab', args: ['mutants', `--share=${index + 1}/${mutantShares}`], count: countRuns }],
  }))
}

/**
 * What a release candidate must pass. The list is fixed, and no case chooses a seed. The set `versions` is left out,
 * because any new major version fails it.
 */
export function candidateCases(tree: Tree): Case[] {
  const skipsNothing = { maySkip: false }
  return [
    ...tests('image', filesOf('image'), {}, skipsNothing),
    ...tests('applications', filesOf('applications'), {}, { ...skipsNothing, runs: 'in-batch' }),
    ...tests('chart', slowFolder('chart'), {}, skipsNothing),
    ...tests('npm', slowFolder('npm'), {}, { ...skipsNothing, needs: [] }),
    ...tests('slow', slowFiles(tree).candidate),
    ...natsTests(tree, imageNats),
    ...tests(`postgres-${composePostgres}`, filesMatching(tree, dependsOnPostgres, 'integration'), {
      POSTGRES_VERSION: composePostgres,
    }),
    ...replays,
    ...tests('privileged', filesMatching(tree, needsPrivileges, 'quick', 'integration'), {}, skipsNothing),
    ...tests('alerts', ['test/repository/alarms.integration.test.ts'], {}, skipsNothing),
    ...previous(tree),
    ...nodeLines.filter((line) => line !== lineOfCi).flatMap(patches),
    ...readme('latest'),
    ...hosts(imageNats, ['candidate']),
    ...hosts(oldestNats, ['kill-nats', 'rolling-restart']),
  ]
}

/** Everything that the candidate's check leaves out or shortens. */
export function longCases(tree: Tree): Case[] {
  return [
    ...patches(lineOfCi),
    ...nodeLines.filter((line) => line !== 'latest').flatMap(readme),
    ...tests('versions', filesOf('versions')),
    ...tests('trial', slowFolder('trial')),
    ...tests('slow', slowFiles(tree).long),
    ...natsTests(tree, oldestNats),
    ...[imageNats, oldestNats].flatMap((version) => hosts(version, ['all'])),
    ...properties(tree),
    ...models,
    ...freshSearches,
    ...mutants(),
  ]
}
