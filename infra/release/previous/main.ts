/**
 * Checks that the examples of the previous release, and the code of its manual, run on the package of this clone:
 * `npm run test:previous -- [SUBJECT | RECIPE_FILE ...] [--only PATH] [--keep]`.
 */
import { spawnSync } from 'node:child_process'
import { cpSync, globSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { availableParallelism, tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import manifest from '../../../package.json' with { type: 'json' }
import { Guard } from '../../servers/process.ts'
import { checkResults, findMissingSteps, type TestResult } from './check-results.ts'
import { checkTypes } from './check-types.ts'
import { exceptions } from './exceptions.ts'
import { createProject, root } from './project.ts'
import { recipesFolder, type Subject, subjects } from './subjects.ts'

const namesFile = 'test/repository/public-names.txt'

const readNames = (folder: string): string[] => readFileSync(join(folder, namesFile), 'utf8').trim().split('\n')

function checkNames(project: string): TestResult[] {
  const kept = new Set(readNames(root))
  return readNames(project).map((title) => ({ file: namesFile, title, state: kept.has(title) ? 'passed' : 'failed' }))
}

/** Runs test files of the previous release with its own Vitest. */
function runTests(project: string, files: readonly string[]): TestResult[] {
  cpSync(join(import.meta.dirname, 'reporter.ts'), join(project, 'reporter.ts'))
  const test = {
    include: files,
    globalSetup: './infra/test-runner/setup.ts',
    setupFiles: ['./infra/test-runner/wait-timeout.ts'],
    reporters: ['default', './reporter.ts'],
    maxWorkers: 2 * availableParallelism(), // these tests mostly wait
    testTimeout: 540_000,
    hookTimeout: 540_000,
    expect: { poll: { timeout: 60_000 } },
  }
  writeFileSync(join(project, 'vitest.config.ts'), `export default ${JSON.stringify({ test })}`)
  writeFileSync(join(project, 'results.json'), '[]')
  spawnSync(process.execPath, ['node_modules/vitest/vitest.mjs', 'run'], { cwd: project, stdio: 'inherit' })
  const results = JSON.parse(readFileSync(join(project, 'results.json'), 'utf8')) as TestResult[]
  const missing = files.filter((file) => !results.some((result) => result.file === file))
  return [...results, ...missing.map((file) => ({ file, title: 'did not run', state: 'failed' }))]
}

function check(subject: Subject, project: string, only: readonly string[]): TestResult[] {
  if (subject === 'names') return checkNames(project)
  if (subject === 'types') return checkTypes(project, readNames(project))
  const files = globSync(subjects[subject], { cwd: project }).filter((file) => only.some((path) => file.includes(path)))
  if (files.length === 0) throw new Error(`No test of the subject ${subject} has such a path.`)
  return runTests(project, files)
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { only: { type: 'string', multiple: true }, keep: { type: 'boolean' } },
})
const names = Object.keys(subjects) as Subject[]
/** Each of these gets its own result, so that the release check repeats only those that have failed. */
const recipeFiles = positionals.filter((name) => name.startsWith(recipesFolder))
const named = new Set(positionals.map((name) => (recipeFiles.includes(name) ? 'recipes' : name)))
const chosen = names.filter((name) => named.size === 0 || named.has(name))
if (chosen.length < named.size) throw new Error(`The subjects are ${names.join(', ')}.`)

const project = mkdtempSync(join(tmpdir(), 'verdict-previous-'))
if (values.keep) console.log(`The project is kept in ${project}.`)
else new Guard('KILL', project) // removes it when this process ends
delete process.env['NODE_PATH'] // pnpm points it at the packages of this workspace
createProject(project)

const lines = findMissingSteps(exceptions, readFileSync(join(root, 'CHANGELOG.md'), 'utf8'), manifest.version)
let hasPassed = lines.length === 0

function report(name: string, subject: Subject, results: readonly TestResult[]): void {
  const isWhole = name === subject && values.only === undefined
  const expected = exceptions.filter(
    (one) => one.subject === subject && (isWhole || results.some(({ file }) => file === one.file)),
  )
  const { passed, skipped, problems } = checkResults(results, expected)
  lines.push(...problems, `${name}: ${passed} passed, ${problems.length} failed, ${skipped} skipped`)
  hasPassed &&= passed > 0 && problems.length === 0
}

for (const subject of chosen) {
  const files = subject === 'recipes' ? recipeFiles : []
  const results = check(subject, project, files.length > 0 ? files : (values.only ?? ['']))
  if (files.length === 0) report(subject, subject, results)
  const byFile = Map.groupBy(results, ({ file }) => file)
  for (const file of files) report(file, subject, byFile.get(file) ?? [])
}
console.log(lines.join('\n'))
process.exitCode = hasPassed ? 0 : 1
