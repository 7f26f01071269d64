import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { isTimed, testSets } from '../../infra/test-runner/test-sets.ts'
import { sources } from './sources.ts'

const root = join(import.meta.dirname, '..', '..')

/** Asks Vitest which files it would run with these arguments. */
async function filesOf(...args: string[]): Promise<string[]> {
  const list = ['node_modules/vitest/vitest.mjs', 'list', ...args, '--filesOnly', '--json']
  const { stdout } = await promisify(execFile)(process.execPath, list, { cwd: root })
  return (JSON.parse(stdout) as { file: string }[]).map(({ file }) => relative(root, file)).sort()
}

test('each test file is in exactly one set', async () => {
  const all = sources('**/*.test.ts')
    .map(({ path }) => path)
    .filter((path) => !/^(examples|test\/processes\/install\/project)\//.test(path)) // other tests run these projects
  const inSets = await filesOf()
  for (const set of testSets.slice(1)) inSets.push(...(await filesOf('--mode', set)))
  expect(inSets.sort()).toEqual(all)
})

test('a path finds a test of any set', async () => {
  const files = [
    'packages/client/test/commit.test.ts',
    'packages/mysql/test/branches.integration.test.ts',
    'test/compatibility/dependencies/bun.test.ts',
    'test/deployment/image/image.test.ts',
    'test/processes/install/install.slow.test.ts',
  ]
  expect(await filesOf(...files)).toEqual(files)
})

test.each([
  ['a.timed.test.ts', true],
  ['a.timed.integration.test.ts', true],
  ['a.timed.slow.test.ts', true],
  ['timed.test.ts', false],
  ['a.slow.test.ts', false],
])('the file %s runs alone: %s', (name, runsAlone) => {
  expect(isTimed(`test/${name}`)).toBe(runsAlone)
})

test('CI runs the quick tests and the integration tests', () => {
  expect(readFileSync(join(root, '.ci/run'), 'utf8')).toContain('for script in test test:integration;')
})
