/**
 * Runs the previous release's own tests against the packed files of this checkout:
 * `npm run test:previous -- npm|pnpm [PATH ...] [--keep]`. It takes that release from Git, turns it into a user's
 * project, and replaces all sources of its packages by re-exports of the installed ones.
 */
import { execFileSync, spawnSync } from 'node:child_process'
import { cpSync, globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { availableParallelism, tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { Guard } from '../../servers/process.ts'
import { pack } from '../pack.ts'
import { checkResults, type TestResult } from './check-results.ts'
import { differences, previousCommit } from './differences.ts'
import { classifyTests } from './public-tests.ts'

const root = join(import.meta.dirname, '..', '..', '..')
const installOptions: Readonly<Record<string, readonly string[]>> = {
  npm: ['--no-audit', '--no-fund'],
  pnpm: ['--no-frozen-lockfile'],
}

/** Packages of the catalog that only tools and benchmarks use. */
const unneeded = /^(?:@biomejs|@dbos-inc|@types|autotel|etcd3|knip|oxlint|playwright|rolldown|typescript)/

/** The libraries of the previous release, at its versions. */
function readCatalog(): (readonly [string, string])[] {
  const catalog = /^catalog:\n((?: .*\n)+)/m.exec(readFileSync('pnpm-workspace.yaml', 'utf8'))?.[1] ?? ''
  return [...catalog.matchAll(/^ +'?([@\w][^':]*)'?: (\S+)$/gm)]
    .map(([, name = '', version = '']) => [name, version] as const)
    .filter(([name]) => !unneeded.test(name))
}

function makeProject(include: readonly string[]): void {
  const packed = [...pack('packed')].map(([name, file]) => [name, `file:${file}`] as const)
  const dependencies = Object.fromEntries([...readCatalog(), ...packed])
  for (const file of globSync([
    'pnpm-*.yaml',
    '{packages,services}/*/{package,tsconfig}.json',
    '{infra,test}/package.json',
  ]))
    rmSync(file)
  const sources = globSync('packages/*/src/**/*.ts')
  writeFileSync('previous-code.txt', sources.map((file) => readFileSync(file, 'utf8')).join('\n'))
  for (const file of sources) writeFileSync(file, `export * from 'verdict/${file.split('/')[1]}'\n`)
  writeFileSync('packages/cli/src/main.ts', "import 'verdict/bin'\n")
  // pg-promise asks for exactly one version of this peer, and npm would refuse the catalog's version.
  const overrides = { 'pg-query-stream': '$pg-query-stream' }
  writeFileSync('package.json', JSON.stringify({ private: true, type: 'module', dependencies, overrides }))
  mkdirSync(join(root, '.tools'), { recursive: true })
  symlinkSync(join(root, '.tools'), '.tools')
  cpSync(import.meta.dirname, 'harness', { recursive: true })
  const skipped = differences.flatMap(({ titles, isSkipped }) => (isSkipped ? titles : []))
  const test = {
    include,
    testNamePattern: `^${skipped.map((title) => `(?!.*${title.replaceAll(/\W/g, '.')})`).join('')}`,
    globalSetup: './infra/test-runner/setup.ts',
    setupFiles: [
      './infra/test-runner/seeded-properties.ts',
      './infra/test-runner/wait-timeout.ts',
      './harness/ignore-messages.ts',
    ],
    reporters: ['default', './harness/reporter.ts'],
    maxWorkers: 2 * availableParallelism(),
    testTimeout: 180_000,
    hookTimeout: 180_000,
    expect: { poll: { timeout: 60_000 } },
  }
  writeFileSync('vitest.config.ts', `export default ${JSON.stringify({ oxc: { decorator: { legacy: true } }, test })}`)
}

const { values, positionals } = parseArgs({ allowPositionals: true, options: { keep: { type: 'boolean' } } })
const [installer = 'npm', ...paths] = positionals
const options = installOptions[installer]
if (options === undefined) throw new Error(`The first argument is ${installer}, but must be npm or pnpm.`)

const project = mkdtempSync(join(tmpdir(), 'verdict-previous-'))
if (values.keep) console.log(`The project is kept in ${project}.`)
else new Guard('KILL', project) // removes it when this process ends
process.chdir(project)
delete process.env['NODE_PATH'] // pnpm points it at the packages of this workspace
execFileSync('git', ['archive', '--output', join(project, 'release.tar'), previousCommit], { cwd: root })
execFileSync('tar', ['-xf', 'release.tar'])

const tests = classifyTests().filter(({ file }) => paths.length === 0 || paths.some((path) => file.includes(path)))
for (const { file, obstacle } of tests) if (obstacle !== undefined) console.log(`Left out: ${file} ${obstacle}`)
const files = tests.filter(({ obstacle }) => obstacle === undefined).map(({ file }) => file)
if (files.length === 0) throw new Error('No test file that can run has such a path.')
makeProject(files)
execFileSync(installer, ['install', '--ignore-scripts', '--prefer-offline', ...options], { stdio: 'inherit' })
spawnSync(process.execPath, ['node_modules/vitest/vitest.mjs', 'run'], { stdio: 'inherit' })

const results = JSON.parse(readFileSync('results.json', 'utf8')) as TestResult[]
for (const file of files)
  if (!results.some((result) => result.file === file)) results.push({ file, title: 'did not run', state: 'failed' })
const expected = differences.filter(({ file }) => files.includes(file))
for (const { file, reason } of expected) console.log(`Expected to differ: ${file}: ${reason}`)
// The release check keeps a result for each path.
for (const path of paths) {
  const isInPath = ({ file }: { readonly file: string }): boolean => file.includes(path) || !files.includes(file)
  const own = checkResults(results.filter(isInPath), expected.filter(isInPath))
  console.log(`${path}: ${own.passed} passed, ${own.problems.length} failed, ${own.skipped} skipped`)
}
const { passed, skipped, problems } = checkResults(results, expected)
console.log([...problems, `${passed} passed, ${problems.length} failed, ${skipped} skipped`].join('\n'))
process.exitCode = passed > 0 && problems.length === 0 ? 0 : 1
