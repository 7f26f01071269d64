import { execFileSync } from 'node:child_process'
import { copyFileSync, mkdirSync, mkdtempDisposableSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { parts } from '../../../infra/release/check/parts.ts'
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
import { resultsFolder, testedCommit } from '../../../infra/release/check/tested-commit.ts'
import { testFiles } from '../../../infra/test-runner/test-sets.ts'

const good: Result = { state: 'passed', counts: { passed: 5, failed: 0, skipped: 2 }, commit: 'abc', minutes: 11.23 }
const row = (result?: Result): Row => ({ name: 'part', unit: 'tests', result })
const argsOf = (group: string): unknown[] =>
  parts
    .filter(({ name }) => name.startsWith(group))
    .flatMap(({ commands }) => [...commands(1, 0)].flatMap(({ args }) => args))

test.each<[string, Result | undefined]>([
  ['not run', undefined],
  ['failed', { ...good, state: 'failed' }],
  ['timed out', { ...good, state: 'timed out' }],
  ['unfinished', { ...good, state: 'unfinished' }],
  ['too short', { ...good, searchMinutes: 9 }],
  ['too short', { ...good, searchMinutes: 10, minutes: 4 }],
  ['stale (passed)', { ...good, commit: 'def' }],
])('the release check fails if one part shows "%s"', (status, result) => {
  expect(statusOf(result, 'abc')).toBe(status)
  expect(haveAllPassed([row(good), row(result)], 'abc')).toBe(false)
})

test('the release check passes only with at least one part, and without uncommitted changes', () => {
  expect(haveAllPassed([row(good)], 'abc')).toBe(true)
  expect(haveAllPassed([], 'abc')).toBe(false)
  expect(haveAllPassed([row({ ...good, commit: 'abc+changes' })], 'abc+changes')).toBe(false)
})

test('committed results count in another clone until any other file changes', () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-release-'))
  const [first, second] = [join(folder.path, 'first'), join(folder.path, 'second')]
  const settings = ['user.name=test', 'user.email=test@example.com', 'commit.gpgsign=false'].flatMap((one) => [
    '-c',
    one,
  ])
  const git = (cwd: string, ...args: string[]) => execFileSync('git', [...settings, ...args], { cwd, stdio: 'ignore' })
  const commit = (cwd: string) => {
    git(cwd, 'add', '.')
    git(cwd, 'commit', '-m', 'A change')
  }
  mkdirSync(join(first, resultsFolder), { recursive: true })
  copyFileSync('.gitignore', join(first, '.gitignore'))
  git(first, 'init')
  commit(first)
  const frozen = testedCommit(first)
  expect(frozen).toMatch(/^[\da-f]{8}$/)

  for (const file of ['part.json', 'part.log']) writeFileSync(join(first, resultsFolder, file), '{}')
  expect(testedCommit(first)).toBe(frozen)
  commit(first)
  git(first, 'clone', '.', second)
  expect([testedCommit(second), readdirSync(join(second, resultsFolder))]).toEqual([frozen, ['part.json']])

  mkdirSync(join(second, 'docs', 'internals'), { recursive: true })
  writeFileSync(join(second, 'docs', 'internals', 'performance.md'), '')
  commit(second)
  expect(testedCommit(second)).toBe(frozen)

  writeFileSync(join(second, 'README.md'), '')
  expect(testedCommit(second)).toBe(`${frozen}+changes`)
  commit(second)
  expect(testedCommit(second)).not.toContain(frozen)
})

test('the table shows counts, seeds, the time that a search was given, and the commit', () => {
  const table = formatTable([row({ ...good, seed: 7, searchMinutes: 10 }), row()], 'abc')
  expect(table.replaceAll(/ +/g, ' ').split('\n').slice(2)).toEqual([
    '| part | passed | 5 tests, 0 failed, 2 skipped | from 7 | 11.2 (10 given) | abc |',
    '| part | not run | | | | |',
    '',
    '1 of 2 parts have passed on abc. The release check has NOT passed.',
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

test('the parts run every slow test once, and every kind of history', () => {
  const files = ['slow-', 'chart', 'trial']
    .flatMap(argsOf)
    .map(String)
    .filter((arg) => arg !== '--mode=slow')
  expect(files.toSorted()).toEqual(testFiles('slow').toSorted())
  const kinds = readFileSync('test/simulation/simulate.ts', 'utf8').match(/(?<=--with )\w+=1/g)
  expect(argsOf('simulate-')).toEqual(expect.arrayContaining(kinds ?? ['no kinds']))
})

test('a search in batches uses all of its time, even if the smallest batch takes minutes', () => {
  let nowMs = 0
  using _clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs)
  const firstSeeds: unknown[] = []
  for (const { args } of parts.find(({ name }) => name === 'differential-strict')?.commands(1, 10) ?? []) {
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
