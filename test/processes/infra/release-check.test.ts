import { execFileSync, spawnSync } from 'node:child_process'
import { appendFileSync, mkdtempDisposableSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { describe, expect, test, vi } from 'vitest'
import { parse } from 'yaml'
import { type Attempt, appendAttempts, readAttempts } from '../../../infra/release/check/attempt-log.ts'
import { type Case, type Command, idOf } from '../../../infra/release/check/case.ts'
import { candidateCases, longCases } from '../../../infra/release/check/cases.ts'
import {
  countChaos,
  countLockedWrites,
  countPath,
  countPrograms,
  countRuns,
  countScenario,
  countStates,
  countTests,
  hasPassed,
} from '../../../infra/release/check/counts.ts'
import { failedSeeds } from '../../../infra/release/check/failed-seeds.ts'
import { Fingerprints, readTree } from '../../../infra/release/check/fingerprint.ts'
import { type Job, planJobs, runJob } from '../../../infra/release/check/jobs.ts'
import { runCommand } from '../../../infra/release/check/run-command.ts'
import { shareMachine } from '../../../infra/release/check/share-machine.ts'
import { formatTable, haveAllPassed, type Row, statusOf } from '../../../infra/release/check/table.ts'
import { isTimed, testFiles } from '../../../infra/test-runner/test-sets.ts'
import { hasCommit, previousCommit } from '../../compatibility/data/released-sources.ts'
import { expandFamilies } from '../../hosts/all-scenarios.ts'

const good: Attempt = {
  id: 'first',
  case: 'part one',
  state: 'passed',
  counts: { passed: 5, failed: 0, skipped: 2 },
  commit: 'c0ffee',
  fingerprint: 'abc',
  output: 'one.log',
  searchMinutes: 10,
  minutes: 11.23,
}
const failed: Attempt = { ...good, state: 'failed' }
const row = (...attempts: Attempt[]): Row => ({
  part: 'part',
  name: 'one',
  fingerprint: 'abc',
  searchMinutes: 10,
  attempts,
})

const tree = readTree()
const fingerprints = new Fingerprints(tree)
const candidate = candidateCases(tree)
const long = longCases(tree)
const both = [...candidate, ...long]
const named = (cases: readonly Case[], ...groups: string[]): Case[] =>
  cases.filter(({ part }) => groups.some((group) => part.startsWith(group)))
const commandsOf = (cases: readonly Case[], ...groups: string[]): Command[] =>
  named(cases, ...groups).flatMap(({ commands }) => [...commands(1, 0)])
const argsOf = (cases: readonly Case[], ...groups: string[]): string[] =>
  commandsOf(cases, ...groups).flatMap(({ args }) => args.map(String))

test.each<[string, Attempt[]]>([
  ['not run', []],
  ['failed', [failed]],
  ['failed', [good, failed]],
  ['timed out', [{ ...good, state: 'timed out' }]],
  ['unfinished', [good, { ...good, state: 'unfinished' }]],
  ['too short', [{ ...good, searchMinutes: 9 }]],
  ['too short', [{ ...good, searchMinutes: 10, minutes: 4 }]],
  ['stale (passed)', [{ ...good, fingerprint: 'def' }]],
  ['failed', [failed, { ...good, fingerprint: 'def' }]],
])('the release check fails if one case shows "%s"', (status, attempts) => {
  expect(statusOf(row(...attempts))).toBe(status)
  expect(haveAllPassed([row(good), row(...attempts)])).toBe(false)
})

test('the release check passes only with at least one case', () => {
  expect(haveAllPassed([row(good), row(failed, good)])).toBe(true)
  expect(haveAllPassed([])).toBe(false)
})

test('the log keeps every attempt, also after a line that a power cut has torn', () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-release-'))
  const log = join(folder.path, 'new', 'attempts.jsonl')
  const cut: Attempt = { ...good, id: 'second', state: 'unfinished' }
  const third = { ...good, id: 'third' }
  expect(readAttempts(log)).toEqual(new Map())
  for (const attempt of [{ ...cut, id: failed.id }, failed, cut]) appendAttempts(log, [attempt])
  appendFileSync(log, `\n${JSON.stringify({ ...cut, state: 'passed' }).slice(0, -9)}\0\0`)
  appendAttempts(log, [third])
  expect(readAttempts(log)).toEqual(new Map([['part one', [failed, cut, third]]]))
})

test('the table shows the commit and the attempts, and gives a case that has failed its own line', () => {
  const rows = [row(good), row(good), row(failed, failed, { ...good, commit: 'decade', seed: 7 }), row()]
  expect(formatTable(rows, 'The release check').replaceAll(/ +/g, ' ').split('\n').slice(2)).toEqual([
    '| part | 2 cases | passed | c0ffee | 1 | 10 passed, 0 failed, 4 skipped | 22.5 |',
    '| part | one | passed | decade | 3 (2 failed) | 5 passed, 0 failed, 2 skipped, from seed 7 | 11.2 |',
    '| part | one | not run | | | | |',
    '',
    '3 of 4 cases have passed. The release check has NOT passed.',
  ])
})

test('a fingerprint follows new, changed and deleted files and the commands, but not the index of Git', () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-release-'))
  const cwd = folder.path
  const current = (command = 'test'): string => new Fingerprints(readTree(cwd)).of([], command)
  execFileSync('git', ['init'], { cwd, stdio: 'ignore' })
  const empty = current()
  writeFileSync(join(cwd, 'source.ts'), 'one')
  const first = current()
  expect(first).not.toBe(empty)
  execFileSync('git', ['add', '.'], { cwd })
  expect(current()).toBe(first)
  expect(current('another command')).not.toBe(first)
  writeFileSync(join(cwd, 'source.ts'), 'two')
  expect(current()).not.toBe(first)
  rmSync(join(cwd, 'source.ts'))
  expect(current()).toBe(empty)
})

const pages = ['README.md', 'docs/one.md', 'docs/two.md']
const programs = ['test/a/programs/one.ts', 'test/b/imported.ts']
const others = [...programs, 'test/b/data.json', 'test/b/other.test.ts']
const computed = (text: string): string => text.replace('NAME', `\${name}`)

test.each([
  ['// See docs/one.md.', []],
  ["read('docs/one.md')", ['docs/one.md']],
  ["read('../../docs/one.md')", ['docs/one.md']],
  ["read(root, 'docs', name)", pages],
  ["read(folder, 'README.md')", pages],
  ["const root = join(import.meta.dirname, '..', '..'); join(folder, '..')", []],
  ["fork(join(import.meta.dirname, 'programs', 'one.ts'))", programs],
  [computed("fork(join(import.meta.dirname, 'programs', `NAME.ts`))"), programs],
  [computed('fork(join(root, `test/a/programs/NAME.ts`))'), programs],
  ['fork(join(import.meta.dirname, program))', programs],
  ['fork(new URL(program, import.meta.url))', programs],
  ["read(join(root, 'test', 'b', name))", ['test/b/imported.ts', 'test/b/data.json']],
  ["glob('test/b/*.json')", ['test/b/imported.ts', 'test/b/data.json']],
  ["read('test/b/other.test.ts')", ['test/b/other.test.ts']],
  ["glob('**/*.ts')", [...pages, ...others]],
  ["run('vitest.mjs', folder)", [...pages, ...others]],
])('a test whose helper has %s also depends on %j', (helper, expected) => {
  const texts: Record<string, string> = { 'test/a/own.test.ts': "import './helper.ts'", 'test/a/helper.ts': helper }
  const always = [...Object.keys(texts), 'packages/a/src/a.ts', 'pnpm-lock.yaml', 'test/package.json', 'docs/wire.json']
  texts['test/a/programs/one.ts'] = "import '../../b/imported.ts'"
  const files = new Map([...always, ...pages, ...others].map((path) => [path, { text: texts[path] ?? '', digest: '' }]))
  expect(new Fingerprints(files).inputsOf(['test/a/own.test.ts'])).toEqual([...always, ...expected])
})

const fixedCases = [...candidate, ...named(long, 'slow')]
const inputs = new Map(fixedCases.map((one) => [one, fingerprints.inputsOf(one.entries)]))

test.each([
  ['docs/guides/outbox.md', 'slow test/processes/readme/after-commit.slow.test.ts', /^(?:simulate|differential|hosts)/],
  [
    'test/lab/bench/counts/count-work.ts',
    'slow test/lab/bench/counts/counts.slow.test.ts',
    /^(?:simulate|differential|chaos)/,
  ],
  ['test/simulation/bank.ts', 'simulate-chains seed 264', /^(?:differential|races)|\/recipes\//],
  ['test/processes/differential/check.ts', 'differential-programs seed 976546219', /^(?:simulate|races)|\/recipes\//],
  ['infra/release/check/failed-seeds.ts', 'readme-latest', /^(?:simulate|differential|hosts)|\/recipes\//],
])('a change of %s invalidates %s, but no unrelated case', (path, invalid, unrelated) => {
  const stale = fixedCases.filter((one) => inputs.get(one)?.includes(path)).map(idOf)
  expect(stale).toContainEqual(expect.stringContaining(invalid))
  expect(stale.filter((id) => unrelated.test(id))).toEqual([])
})

describe('a batch of test files', () => {
  const job = named(candidate, 'privileged').slice(0, 3) as unknown as Job
  const files = job.map((one) => one.name)
  async function run(exitCode: number | null, ...counts: string[]): Promise<boolean[]> {
    const output = counts.map((line, at) => `${files[at]}: ${line}`).join('\n')
    const runAll = async ({ args }: Command) => ({ exitCode, output: args.join() === files.join() ? output : '' })
    return (await runJob(job, runAll, 0, 0)).map((outcome) => outcome.hasPassed)
  }
  const [pass, failure] = ['2 passed, 0 failed', '1 passed, 1 failed']

  test('fails only the file that has failed, or that has no result', async () => {
    expect(await run(1, pass, failure, pass)).toEqual([true, false, true])
    expect(await run(0, pass, pass)).toEqual([true, true, false])
  })

  test.each([1, null])('fails as a whole if no file explains the exit code %s', async (exitCode) => {
    expect(await run(exitCode, pass, pass, pass)).toEqual([false, false, false])
  })
})

test('the test runner prints the counts of each file', () => {
  const file = 'test/repository/versions.test.ts'
  const args = ['infra/node_modules/vitest/vitest.mjs', 'run', file]
  const { stdout } = spawnSync(process.execPath, args, { env: { ...process.env, COUNT_FILES: '1' }, encoding: 'utf8' })
  expect(countPath(stdout, file).passed).toBeGreaterThan(0)
  expect(countPath(stdout, file)).toEqual(countTests(stdout))
})

test('each case is in exactly one job, and one that bounds real time has no other job beside it', () => {
  for (const cases of [candidate, long]) {
    const { shared, alone } = planJobs(cases, () => undefined)
    expect([...shared, ...alone].flat().map(idOf).toSorted()).toEqual([...new Set(cases.map(idOf))].toSorted())
    expect(shared.flat().filter((one) => isTimed(one.name) || /^(?:hosts|chaos)/.test(one.part))).toEqual([])
    for (const one of cases.filter(({ runs }) => runs === 'in-batch'))
      expect([...one.commands(0, 0)].map(({ args }) => args.at(-1))).toEqual([one.name])
  }
})

test.each([
  [0.1, 2],
  [0.9, 4],
])('with an idle share of %s, %i jobs run beside each other, and all run', async (idleShare, expected) => {
  const counts: number[] = []
  let running = 0
  const job = async (): Promise<void> => {
    running += 1
    counts.push(running)
    for (let turn = 0; turn < 20; turn += 1) await setImmediate()
    running -= 1
  }
  const jobs = Array.from({ length: 9 }, () => job)
  await shareMachine(jobs, { least: 2, most: 4, measureIdleShare: () => setImmediate(idleShare) })
  expect([counts.length, Math.max(...counts), running]).toEqual([9, expected, 0])
})

test("the candidate's check runs the same commands whatever the seed and the time", () => {
  const describeAll = (seed: number, minutes: number): string =>
    JSON.stringify(candidate.map(({ commands }) => [...commands(seed, minutes)]))
  expect(describeAll(7, 3)).toBe(describeAll(1, 0))
  expect(argsOf(candidate, '')).not.toContain('--within')
})

test.each(Object.entries(failedSeeds))("the candidate's check replays each failed seed of %s", (part, seeds) => {
  const replayed = candidate.filter((one) => one.part === part)
  for (const seed of seeds) expect(JSON.stringify(commandsOf(replayed, part))).toMatch(new RegExp(`\\b${seed}\\b`))
})

test('the requirements fail on a machine that cannot get MySQL', () => {
  const args = ['--conditions=@verdict/source', 'infra/release/check/requirements.ts', 'servers']
  const { status, stderr } = spawnSync(process.execPath, args, { env: { PATH: '' }, encoding: 'utf8' })
  expect(stderr).toContain('Missing: MySQL.')
  expect(status).toBe(1)
})

test('a skip fails a case, unless the case has checked its servers', () => {
  expect([hasPassed(0, good.counts), hasPassed(0, good.counts, true)]).toEqual([false, true])
  expect(both.filter(({ maySkip, needs }) => maySkip && !needs?.includes('servers'))).toEqual([])
  expect(named(both, 'hosts', 'chaos', 'image', 'chart').filter(({ maySkip }) => maySkip)).toEqual([])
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
  expect(countRuns('9 races, 1 failed')).toEqual(counts)
  expect(countLockedWrites('under the lease: 9 committed, 1 of them lost; 2 holders stopped')).toEqual(counts)
  expect(countChaos('Not done here: cut\nTransfers: 10 begun, 8 committed, 2 aborted')).toEqual({
    ...counts,
    skipped: 1,
  })
  expect(countStates('commit   5 states   9 transitions\ntogether   8 states   12 transitions').passed).toBe(8)
  expect(countStates('paxos: 5 states, 1 entries committed\nraft: 3 states, 1 entries committed').passed).toBe(8)
  const pairs = 'postgres, pg: 5 equal, 1 hang (1.0 s)\nmysql, knex: 3 equal (0.5 s)'
  expect(countPrograms(pairs, ['equal'])).toEqual(counts)
  const scenarios = 'nats-server\nok      a-b: fine\nFAILED  a-b,a-c: paused\nskipped a:b: no tool'
  expect(['a-b', 'a-b,a-c', 'a:b', 'a'].map((one) => Object.values(countScenario(scenarios, one)))).toEqual([
    [1, 0, 0],
    [0, 1, 0],
    [0, 0, 1],
    [0, 0, 0],
  ])
})

test('the two checks together run each test that CI leaves out once', () => {
  const files = argsOf(both, 'slow', 'chart', 'trial', 'versions', 'image', 'applications', 'readme-latest', 'npm')
  expect(files.toSorted()).toEqual(testFiles('slow', 'versions', 'image', 'applications'))
})

test("the candidate's check runs the examples and the manual of the previous release", () => {
  const [names, types, examples, ...recipes] = argsOf(candidate, 'previous')
  expect([names, types, examples]).toEqual(['names', 'types', 'examples'])
  // A clone that lacks the release's commit cannot list its recipes.
  if (!hasCommit(previousCommit)) return expect(recipes).toEqual(['recipes'])
  expect(recipes.length).toBeGreaterThan(20)
  expect(recipes).toContain('test/processes/recipes/outbox.slow.test.ts')
})

test.each(['26', 'latest'])("the README's commands and the patches run on Node %s", (line) => {
  const readme = named(line === 'latest' ? candidate : long, `readme-${line}`)
  expect(commandsOf(readme, '')).toMatchObject([
    { args: ['test/processes/install/readme-commands.slow.test.ts'], env: { NODE_LINE: line } },
  ])
  expect(commandsOf(line === '26' ? long : candidate, `node-${line}`)[0]).toMatchObject({
    script: 'test:node',
    args: [line, expect.any(String)],
  })
})

test.each(['readme-26', 'readme-latest', 'npm'])('the part %s fails if it cannot simulate a new machine', (part) => {
  expect(named(both, part)).toMatchObject([{ maySkip: false }])
})

test.each(['ci', 'release'])('the workflow %s requires all servers before it runs the tests', (name) => {
  expect(readFileSync(`.github/workflows/${name}.yml`, 'utf8')).toMatch(/requirements\.ts servers\n.*\.ci\/run/s)
})

test('a new major version of a library cannot block a candidate', () => {
  // The tests of the code that patches Node include one file of this set, which names its major versions.
  const args = argsOf(
    candidate.filter(({ part }) => !part.startsWith('node-')),
    '',
  )
  expect(testFiles('versions').filter((file) => args.includes(file))).toEqual([])
})

test.each(['2.9.10', '2.15'])('the two checks together run the NATS tests and all scenarios on %s', (version) => {
  expect(argsOf(both, `nats-${version}`)).toContain('packages/runtime/test/nats-bus.integration.test.ts')
  expect(argsOf(both, `nats-${version}`)).toContain('test/processes/security/renewal.slow.test.ts')
  const scenariosOf = (cases: readonly Case[]): string[] => named(cases, `hosts-${version}`).map((one) => one.name)
  expect(scenariosOf(long)).toEqual(expandFamilies(['all']))
  expect(scenariosOf(long)).toEqual(expect.arrayContaining(scenariosOf(candidate)))
})

test('the long run has all mutants, and the property tests', () => {
  const shares = Array.from({ length: 8 }, (_, index) => ['mutants', `--share=${index + 1}/8`])
  expect(argsOf(long, 'mutants')).toEqual(shares.flat())
  expect(argsOf(long, 'properties')).toContain('packages/lmdb/test/job-index.test.ts')
})

test.each([
  [
    'simulate',
    'system mixes chains http deadlocks bursts snapshots visibility keys short-path servers raft paxos forming',
  ],
  ['differential', 'programs layers releases-postgres releases-mysql releases-mariadb http'],
  ['chaos', 'calls mysql plain-nats locks'],
])('the long run gives ten minutes to each search of the group %s', (group, names) => {
  const full = long.filter(({ searchMinutes }) => searchMinutes === 10).map(({ part }) => part)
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
  for (const cases of [candidate, long])
    expect(argsOf(cases, 'simulate-')).toEqual(expect.arrayContaining(kinds ?? ['no kinds']))
})

test('a search in batches uses all of its time, even if the smallest batch takes minutes', () => {
  let nowMs = 0
  using _clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs)
  const firstSeeds: unknown[] = []
  for (const { args } of long.find(({ part }) => part === 'differential-programs')?.commands(1, 10) ?? []) {
    firstSeeds.push(args[args.indexOf('--from') + 1])
    nowMs += 4 * 60_000
  }
  expect(firstSeeds).toEqual([1, 21, 41])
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
