import { execFileSync, spawnSync } from 'node:child_process'
import { copyFileSync, mkdirSync, mkdtempDisposableSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { parse } from 'yaml'
import { fingerprintOf, readTree, type Tree } from '../../../infra/release/check/fingerprint.ts'
import type { Part } from '../../../infra/release/check/part.ts'
import { candidateParts, longParts } from '../../../infra/release/check/parts.ts'
import {
  countChaos,
  countLockedWrites,
  countPrograms,
  countRuns,
  countTests,
  formatTable,
  hasPassed,
  haveAllPassed,
  type Result,
  type Row,
  statusOf,
} from '../../../infra/release/check/results.ts'
import { runCommand } from '../../../infra/release/check/run-command.ts'
import { testFiles } from '../../../infra/test-runner/test-sets.ts'
import { expandFamilies, shareOf } from '../../hosts/all-scenarios.ts'

const good: Result = {
  state: 'passed',
  counts: { passed: 5, failed: 0, skipped: 2 },
  fingerprint: 'abc',
  searchMinutes: 10,
  minutes: 11.23,
}
const row = (result?: Result): Row => ({ name: 'part', unit: 'tests', fingerprint: 'abc', searchMinutes: 10, result })

const tree = readTree()
const candidate = candidateParts(tree)
const long = longParts(tree)
const both = [...candidate, ...long]
const named = (parts: readonly Part[], ...groups: string[]): Part[] =>
  parts.filter(({ name }) => groups.some((group) => name.startsWith(group)))
const argsOf = (parts: readonly Part[], ...groups: string[]): string[] =>
  named(parts, ...groups).flatMap(({ commands }) => [...commands(1, 0)].flatMap(({ args }) => args.map(String)))

function countsFor(files: Tree, entries: readonly string[], path: string): boolean {
  const changed = new Map(files).set(path, { text: files.get(path)?.text ?? '', digest: 'changed' })
  return fingerprintOf(changed, entries) !== fingerprintOf(files, entries)
}

test.each<[string, Result | undefined]>([
  ['not run', undefined],
  ['failed', { ...good, state: 'failed' }],
  ['timed out', { ...good, state: 'timed out' }],
  ['unfinished', { ...good, state: 'unfinished' }],
  ['too short', { ...good, searchMinutes: 9 }],
  ['too short', { ...good, searchMinutes: 10, minutes: 4 }],
  ['stale (passed)', { ...good, fingerprint: 'def' }],
])('the release check fails if one part shows "%s"', (status, result) => {
  expect(statusOf(row(result))).toBe(status)
  expect(haveAllPassed([row(good), row(result)])).toBe(false)
})

test('the release check passes only with at least one part', () => {
  expect(haveAllPassed([row(good)])).toBe(true)
  expect(haveAllPassed([])).toBe(false)
})

test('a fingerprint follows new, changed and deleted files, but neither the index of Git nor results', () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-release-'))
  const cwd = folder.path
  const current = (): string => fingerprintOf(readTree(cwd), [])
  execFileSync('git', ['init'], { cwd, stdio: 'ignore' })
  copyFileSync('.gitignore', join(cwd, '.gitignore'))
  const empty = current()
  writeFileSync(join(cwd, 'source.ts'), 'one')
  const first = current()
  expect(first).not.toBe(empty)
  mkdirSync(join(cwd, '.release-check'))
  writeFileSync(join(cwd, '.release-check', 'part.json'), '{}')
  execFileSync('git', ['add', '.'], { cwd })
  expect(current()).toBe(first)
  writeFileSync(join(cwd, 'source.ts'), 'two')
  expect(current()).not.toBe(first)
  rmSync(join(cwd, 'source.ts'))
  expect(current()).toBe(empty)
})

const pages = ['README.md', 'docs/one.md', 'docs/two.md']

test.each([
  ['// See docs/one.md.', []],
  ["read('docs/one.md')", ['docs/one.md']],
  ["read('../docs/one.md')", ['docs/one.md']],
  ["read(root, 'docs', name)", pages],
  ["read(folder, 'README.md')", pages],
  ["read('test/other.test.ts')", ['test/other.test.ts']],
  ["run('vitest.mjs', folder)", [...pages, 'test/other.test.ts']],
])('a test whose helper has %s also depends on %j', (helper, expected) => {
  const texts: Record<string, string> = { 'test/own.test.ts': "import './helper.ts'", 'test/helper.ts': helper }
  const always = [...Object.keys(texts), 'packages/a/src/a.ts', 'pnpm-lock.yaml', 'test/program.ts', 'docs/wire.json']
  const paths = [...always, ...pages, 'test/other.test.ts']
  const files = new Map(paths.map((path) => [path, { text: texts[path] ?? '', digest: '' }]))
  expect(paths.filter((path) => countsFor(files, ['test/own.test.ts'], path))).toEqual([...always, ...expected])
})

test('a changed page invalidates the part that runs it, but no search, scenario or other slow test', () => {
  const stale = candidate.filter(({ entries }) => countsFor(tree, entries, 'docs/guides/outbox.md'))
  expect(argsOf(stale, 'manual')).toContain('test/processes/readme/after-commit.slow.test.ts')
  const readsPages = /^(?:alerts|readme|manual|nats|previous)\b/
  expect(stale.map(({ name }) => name).filter((name) => !readsPages.test(name))).toEqual([])
})

test('the requirements fail on a machine that cannot get MySQL', () => {
  const args = ['--conditions=@verdict/source', 'infra/release/check/requirements.ts', 'servers']
  const { status, stderr } = spawnSync(process.execPath, args, { env: { PATH: '' }, encoding: 'utf8' })
  expect(stderr).toContain('Missing: MySQL.')
  expect(status).toBe(1)
})

test('a skip fails a part, unless the part has checked its servers', () => {
  expect([hasPassed(0, good.counts), hasPassed(0, good.counts, true)]).toEqual([false, true])
  expect(both.filter(({ maySkip, needs }) => maySkip && !needs?.includes('servers'))).toEqual([])
  expect(named(both, 'hosts', 'chaos', 'image', 'chart').filter(({ maySkip }) => maySkip)).toEqual([])
})

test('the table shows counts, seeds, the time that a search was given, and the fingerprint', () => {
  const table = formatTable([row({ ...good, seed: 7, searchMinutes: 10 }), row()], 'The release check')
  expect(table.replaceAll(/ +/g, ' ').split('\n').slice(2)).toEqual([
    '| part | passed | 5 tests, 0 failed, 2 skipped | from 7 | 11.2 (10 given) | abc |',
    '| part | not run | | | | |',
    '',
    '1 of 2 parts have passed. The release check has NOT passed.',
  ])
})

test.each([
  [0, '3 passed, 0 failed', true],
  [1, '3 passed, 0 failed', false],
  [null, '3 passed, 0 failed', false],
  [0, '3 passed, 0 failed\n3 passed, 1 failed', false],
  [0, '0 passed, 0 failed, 3 skipped', false],
  [0, '', false],
])('a command with exit code %s and output %j passes: %s', (exitCode, output, expected) => {
  expect(hasPassed(exitCode, countTests(output))).toBe(expected)
})

test('the summary of each command gives its counts', () => {
  const counts = { passed: 8, failed: 1, skipped: 0 }
  expect(countRuns('9 mutants, 1 problems, 52 s')).toEqual(counts)
  expect(countRuns('9 histories, 1 failed, 2.0 a second')).toEqual(counts)
  expect(countLockedWrites('under the lease: 9 committed, 1 of them lost; 2 holders stopped')).toEqual(counts)
  expect(countChaos('Not done here: cut\nTransfers: 10 begun, 8 committed, 2 aborted')).toEqual({
    ...counts,
    skipped: 1,
  })
  const pairs = 'postgres, pg, strict: 5 equal, 1 hang (1.0 s)\nmysql, knex, strict: 3 equal (0.5 s)'
  expect(countPrograms(pairs, ['equal'])).toEqual(counts)
})

test('the two checks together run each test that CI leaves out once, and both installers', () => {
  const files = argsOf(both, 'slow', 'manual', 'chart', 'upgrades', 'trial', 'versions', 'image', 'readme-24', 'npm')
  expect(files.toSorted()).toEqual(testFiles('slow', 'versions', 'image'))
  expect(argsOf(both, 'previous')).toEqual(['npm', 'pnpm'])
})

test.each(['22', '24', 'latest'])("a candidate runs the README's commands and the patches on Node %s", (line) => {
  const commands = named(candidate, `readme-${line}`, `node-${line}`).flatMap((part) => [...part.commands(1, 0)])
  expect(commands).toMatchObject([
    { args: ['test/processes/install/readme-commands.slow.test.ts'], env: { NODE_LINE: line } },
    { script: 'test:node', args: [line] },
  ])
})

test.each(['readme-22', 'readme-24', 'readme-latest', 'npm'])(
  "the candidate's part %s fails if it cannot simulate a new machine",
  (name) => {
    expect(named(candidate, name)).toMatchObject([{ maySkip: false }])
  },
)

test.each(['ci', 'release'])('the workflow %s requires all servers before it runs the tests', (name) => {
  expect(readFileSync(`.github/workflows/${name}.yml`, 'utf8')).toMatch(/requirements\.ts servers\n.*\.ci\/run/s)
})

test('a new major version of a library cannot block a candidate', () => {
  const args = argsOf(candidate, '')
  expect(testFiles('versions').filter((file) => args.includes(file))).toEqual([])
})

test.each(['2.9.10', '2.15'])('the two checks together run the NATS tests and all scenarios on %s', (version) => {
  expect(argsOf(both, `nats-${version}`)).toContain('packages/runtime/test/nats-bus.integration.test.ts')
  expect(argsOf(both, `nats-slow-${version}`)).toContain('test/processes/security/renewal.slow.test.ts')
  const shares = named(long, `hosts-${version}`)
  expect(argsOf(shares, '')).toEqual(
    shares.flatMap((_, index) => ['all', `--nats=${version}`, `--share=${index + 1}/${shares.length}`]),
  )
  const all = expandFamilies(['all'])
  expect(shares.flatMap((_, index) => shareOf(all, index + 1, shares.length))).toEqual(all)
  const chosen = expandFamilies(argsOf(candidate, `hosts-${version}`).filter((arg) => !arg.startsWith('--')))
  expect(all).toEqual(expect.arrayContaining(chosen))
})

test('the long run has all mutants, and the property tests', () => {
  expect(argsOf(long, 'mutants')).toEqual(Array.from({ length: 8 }, (_, index) => `--share=${index + 1}/8`))
  expect(argsOf(long, 'properties')).toContain('packages/lmdb/test/job-index.test.ts')
})

test.each([
  [
    'simulate',
    'system mixes chains http deadlocks bursts snapshots visibility keys short-path servers raft paxos forming',
  ],
  ['differential', 'strict default layers releases-postgres releases-mysql releases-mariadb http'],
  ['chaos', 'calls mysql plain-nats locks'],
])('the long run gives ten minutes to each search of the group %s', (group, names) => {
  const full = long.filter(({ searchMinutes }) => searchMinutes === 10).map(({ name }) => name)
  expect(full).toEqual(expect.arrayContaining(names.split(' ').map((name) => `${group}-${name}`)))
})

test("the jobs that publish need the candidate's check", () => {
  const needsCheck = { needs: expect.arrayContaining(['check']) }
  expect(parse(readFileSync('.github/workflows/release.yml', 'utf8'))).toMatchObject({
    jobs: { check: { uses: './.github/workflows/release-check.yml' }, image: needsCheck, publish: needsCheck },
  })
})

test('both checks simulate every kind of history', () => {
  const kinds = readFileSync('test/simulation/simulate.ts', 'utf8').match(/(?<=--with )\w+=1/g)
  for (const parts of [candidate, long])
    expect(argsOf(parts, 'simulate-')).toEqual(expect.arrayContaining(kinds ?? ['no kinds']))
})

test('a search in batches uses all of its time, even if the smallest batch takes minutes', () => {
  let nowMs = 0
  using _clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs)
  const firstSeeds: unknown[] = []
  for (const { args } of long.find(({ name }) => name === 'differential-strict')?.commands(1, 10) ?? []) {
    firstSeeds.push(args[args.indexOf('--from') + 1])
    nowMs += 4 * 60_000
  }
  expect(firstSeeds).toEqual([1, 31, 61])
})

test('a command that is stopped fails even if it exits with 0, and its children are stopped too', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-release-'))
  const [log, limit] = [join(folder.path, 'log'), new AbortController()]
  const script = `trap 'wait; exit 0' TERM; (trap 'echo stopped; exit' TERM; sleep 60 & echo ready; wait) & wait`
  const running = runCommand(['sh', '-c', script], { env: {}, log, signal: limit.signal })
  await expect.poll(() => readFileSync(log, 'utf8')).toMatch(/^ready$/m)
  limit.abort()
  expect(await running).toEqual({ exitCode: null, output: expect.stringContaining('stopped') })
})
