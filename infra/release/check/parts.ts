// Divides the work between the check of a release candidate and the long run.

import { nodeLines } from '../../servers/node-versions.ts'
import { testsOfPatches } from '../../test-runner/node-patches.ts'
import { setOf, type TestSet, testFiles, testSets } from '../../test-runner/test-sets.ts'
import { type Tree, usesPages } from './fingerprint.ts'
import type { Command, Part } from './part.ts'
import { countRuns, countTests } from './results.ts'
import { searches } from './searches.ts'

const imageNats = '2.15'
const oldestNats = '2.9.10'

/** Tests of the wire protocol, logins, permissions, TLS, clusters and `verdict server`, which configures NATS. */
const dependsOnNats = /both-brokers\.ts|configured-nats\.ts|^packages\/broker\/|^test\/processes\/(?:security|server)\//
/** The longest of those tests run only in the parts `slow` and `manual`, with the machine's version of NATS. */
const runsWithOneNats = /\/(?:fleet|moving|recover|recover-postgres|stops|operator-repairs)\.slow\.test\.ts$/

/** Tests of CI that are skipped without root or without a system tool. */
const needsPrivileges = /getuid\?\.|'unshare'|whyNoHosts\(|SmallDisk\.mount|'strace'/

/** Slow tests that have their own part, because they need further programs or take as long as a share. */
const slowFolders = {
  chart: 'test/deployment/chart/',
  upgrades: 'test/compatibility/data/',
  trial: 'test/processes/trial/',
  readme: 'test/processes/install/readme-commands.',
  npm: 'test/processes/install/npm-versions.',
}

/** Searches that the candidate's check has no time for. */
const onlyInLongRun = /^chaos-(?:plain-nats|locks)$|^differential-releases-(?!postgres)/

const allTests = testFiles(...testSets)
const filesOf = (...sets: readonly TestSet[]): string[] => allTests.filter((file) => sets.includes(setOf(file)))

/** The test files of these sets whose path or text matches. */
function filesMatching(tree: Tree, pattern: RegExp, ...sets: readonly TestSet[]): string[] {
  return filesOf(...sets).filter((file) => pattern.test(`${file}\n${tree.get(file)?.text}`))
}

function tests(name: string, files: readonly string[], env: Command['env'] = {}): Part {
  // Without a path, the command would run the quick tests, and pass.
  if (files.length === 0) throw new Error(`The part ${name} has no test files. Correct its pattern in parts.ts.`)
  return {
    name,
    unit: 'tests',
    entries: files,
    needs: files.some((file) => setOf(file) === 'slow') ? ['servers', 'tools'] : ['servers'],
    maySkip: true,
    commands: () => [{ script: 'test', args: files, env, count: countTests }],
  }
}

function inShares(shares: number, part: (share: number, option: string) => Part): Part[] {
  return Array.from({ length: shares }, (_, index) => part(index + 1, `--share=${index + 1}/${shares}`))
}

/** Files of one folder take similar times, so each share gets some from every folder. */
function testShares(name: string, shares: number, files: readonly string[]): Part[] {
  return inShares(shares, (share) =>
    tests(
      `${name}-${share}`,
      files.filter((_, index) => index % shares === share - 1),
    ),
  )
}

function slowFolder(name: keyof typeof slowFolders, env?: Command['env']): Part {
  return tests(
    name,
    filesOf('slow').filter((file) => file.startsWith(slowFolders[name])),
    env,
  )
}

/** Tests that hide this machine's servers. Their result also depends on the tests that they run in their clone. */
function onNewMachine(name: 'readme' | 'npm', innerTests: readonly string[] = [], env?: Command['env']): Part {
  const part = slowFolder(name, env)
  return { ...part, entries: [...part.entries, ...innerTests], needs: [], maySkip: false }
}

/** The README's commands and the tests of the code that patches Node, on the newest release of a line of Node. */
function onNode(line: string): Part[] {
  return [
    { ...onNewMachine('readme', filesOf('quick'), { NODE_LINE: line }), name: `readme-${line}` },
    {
      ...tests(`node-${line}`, testsOfPatches()),
      needs: ['servers'],
      commands: () => [{ script: 'test:node', args: [line], count: countTests }],
    },
  ]
}

/** The tests that use pages are kept apart, so that a changed page leaves the results of the others valid. */
function otherSlowTests(tree: Tree): Part[] {
  const files = filesOf('slow').filter((file) => !Object.values(slowFolders).some((folder) => file.startsWith(folder)))
  const { slow = [], manual = [] } = Object.groupBy(files, (file) => (usesPages(tree, file) ? 'manual' : 'slow'))
  return [...testShares('slow', 6, slow), ...testShares('manual', 3, manual)]
}

function natsTests(tree: Tree, version: string): Part[] {
  const env = { NATS_VERSION: version }
  const slow = filesMatching(tree, dependsOnNats, 'slow').filter((file) => !runsWithOneNats.test(file))
  return [
    tests(`nats-${version}`, filesMatching(tree, dependsOnNats, 'quick', 'integration'), env),
    tests(`nats-slow-${version}`, slow, env),
  ]
}

function previous(installer: string): Part {
  return {
    name: `previous-${installer}`,
    unit: 'tests',
    entries: ['infra/release/previous/main.ts'],
    needs: ['servers'],
    maySkip: true,
    commands: () => [{ script: 'test:previous', args: [installer], count: countTests }],
  }
}

function hosts(version: string, shares: number, scenarios: readonly string[]): Part[] {
  return inShares(shares, (share, option) => ({
    name: `hosts-${version}-${share}`,
    unit: 'scenarios',
    entries: ['test/hosts/hosts.ts'],
    commands: () => [{ script: 'hosts', args: [...scenarios, `--nats=${version}`, option], count: countTests }],
  }))
}

function properties(tree: Tree): Part {
  const files = filesMatching(tree, /from 'fast-check'|random-text\.ts/, 'quick', 'integration')
  return {
    ...tests('properties', files),
    usesSeed: true,
    commands: (seed) => [{ script: 'test', args: files, env: { SEED: String(seed) }, count: countTests }],
  }
}

/** What a release candidate must pass. The set `versions` is left out, because any new major version fails it. */
export function candidateParts(tree: Tree): Part[] {
  return [
    previous('npm'),
    ...nodeLines.flatMap(onNode),
    onNewMachine('npm'),
    { ...tests('image', filesOf('image')), maySkip: false },
    { ...slowFolder('chart'), maySkip: false },
    { ...tests('privileged', filesMatching(tree, needsPrivileges, 'quick', 'integration')), maySkip: false },
    { ...tests('alerts', ['test/repository/alarms.integration.test.ts']), maySkip: false },
    slowFolder('upgrades'),
    ...otherSlowTests(tree),
    ...natsTests(tree, imageNats),
    ...hosts(imageNats, 2, ['candidate']),
    ...hosts(oldestNats, 1, ['a-c', 'link-down-leader', 'kill-nats', 'rolling-restart']),
    ...searches
      .filter(({ name }) => !onlyInLongRun.test(name))
      .map((part) => ({ ...part, searchMinutes: part.name.startsWith('chaos-') ? 3 : 1 })),
  ]
}

/** Everything that the candidate's check leaves out or shortens. */
export function longParts(tree: Tree): Part[] {
  return [
    previous('pnpm'),
    ...testShares('versions', 4, filesOf('versions')),
    slowFolder('trial'),
    ...natsTests(tree, oldestNats),
    ...[imageNats, oldestNats].flatMap((version) => hosts(version, 10, ['all'])),
    properties(tree),
    ...searches.map((part) => ({ ...part, searchMinutes: 10 })),
    ...inShares(8, (share, option) => ({
      name: `mutants-${share}`,
      unit: 'mutants',
      entries: ['test/mutants/mutants.ts', ...allTests],
      needs: ['servers'],
      commands: () => [{ script: 'mutants', args: [option], count: countRuns }],
    })),
  ]
}
