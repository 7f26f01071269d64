/** Runs a user's test suite, project/suite, on the packed file with each test runner and HTTP mock. */
import { symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { addByPnpm, newProject, packAll } from './new-project.ts'

const libraries = ['express@5', 'pg@8', 'undici@8', 'axios@1', 'supertest@7', '@elastic/elasticsearch@9']
const aliases = ['jest-29', 'jest-30', 'nock-14', 'nock-15', 'msw-2', 'msw-3']

const cleanup = new AsyncDisposableStack()
let user: ReturnType<typeof newProject>

beforeAll(async () => {
  vi.stubEnv('DATABASE_URL', cleanup.use(await startPostgres()).url)
  user = cleanup.use(newProject())
  using packed = packAll()
  const tools = aliases.map((alias) => `${alias}@npm:${alias.replace('-', '@')}`)
  await addByPnpm(user, '--ignore-scripts', `${packed.tarballs.get('verdict')}`, ...libraries, ...tools)
  symlinkSync(join(import.meta.dirname, '../../node_modules/vitest'), user.path('node_modules/vitest'), 'dir')
}, 600_000)

afterAll(() => cleanup.disposeAsync())

function write(file: string, ...lines: readonly string[]): string {
  writeFileSync(user.path(`suite/${file}`), lines.join('\n'))
  return `suite/${file}`
}

const importSuite = "import suite from './suite.cjs'"

const mocks = {
  'a stub server': 'undefined',
  'nock 14': "{ nock: require('nock-14'), replacesFetch: true }",
  'nock 15': "{ nock: (await import('nock-15')).default }",
  'MSW 2': "{ msw: await import('msw-2'), ...(await import('msw-2/node')), replacesFetch: true }",
  'MSW 3': "{ msw: await import('msw-3'), ...(await import('msw-3/node')) }",
}

async function runJest(version: number, files: readonly string[], ...flags: readonly string[]): Promise<unknown> {
  const config = JSON.stringify({ transform: {}, testRegex: files, testTimeout: 120_000 })
  const jest = `node_modules/jest-${version}/bin/jest.js`
  return JSON.parse(await user.run('node', ...flags, jest, '--runInBand', '--json', '--config', config))
}

test.each([29, 30])('the suite passes under Jest %i with CommonJS, in several files of one worker', async (version) => {
  const files = [mocks['a stub server'], mocks['a stub server'], mocks['nock 14'], mocks['nock 14']].map((mock, n) =>
    write(`${n}.test.cjs`, `require('./suite.cjs')(globalThis, ${mock})`),
  )
  expect(await runJest(version, files)).toMatchObject({ numPassedTestSuites: 4 })
})

test.each([29, 30])('the suite passes under Jest %i with ES modules', async (version) => {
  const file = write(
    'jest.test.mjs',
    "import { startInProcess } from 'verdict/testing'",
    importSuite,
    'suite(globalThis)',
  )
  expect(await runJest(version, [file], '--experimental-vm-modules')).toMatchObject({ numPassedTestSuites: 1 })
})

test('the suite passes under Vitest', async () => {
  const file = write('vitest.test.mjs', importSuite, `suite(await import('vitest'), ${mocks['nock 15']})`)
  const flags = ['--testTimeout=120000', '--hookTimeout=120000']
  expect(await user.run('node', 'node_modules/vitest/vitest.mjs', 'run', file, ...flags)).toContain('6 passed')
})

test.each(Object.entries(mocks))('the suite passes under node:test with %s', async (_, mock) => {
  const file = write(
    'node.test.mjs',
    "import { createRequire } from 'node:module'",
    "import { after, before, beforeEach, test } from 'node:test'",
    importSuite,
    'const require = createRequire(import.meta.url)',
    `suite({ test, beforeAll: before, beforeEach, afterAll: after }, ${mock})`,
  )
  expect(await user.run('node', '--test', file)).toContain('fail 0')
})
