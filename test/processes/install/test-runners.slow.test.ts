/** Runs a user's test suite, project/suite, on the packed file with each test runner and HTTP mock. */
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { advice, block, excerpt } from '../recipes/harness/manual.ts'
import { addByPnpm, newProject, packVerdict } from './new-project.ts'

const libraries = [
  'express@5',
  'pg@8',
  'undici@8',
  'axios@1',
  'bluebird@3',
  'supertest@7',
  'nock@15',
  '@jest/globals@30',
  '@elastic/elasticsearch@9',
]
const aliases = ['jest-29', 'jest-30', 'nock-14', 'nock-15', 'msw-2', 'msw-3']

const cleanup = new AsyncDisposableStack()
let user: ReturnType<typeof newProject>

beforeAll(async () => {
  vi.stubEnv('DATABASE_URL', cleanup.use(await startPostgres()).url)
  user = cleanup.use(newProject())
  using packed = packVerdict()
  const tools = aliases.map((alias) => `${alias}@npm:${alias.replace('-', '@')}`)
  await addByPnpm(user, '--ignore-scripts', packed.tarball, ...libraries, ...tools)
  symlinkSync(join(import.meta.dirname, '../../node_modules/vitest'), user.path('node_modules/vitest'), 'dir')
}, 600_000)

afterAll(() => cleanup.disposeAsync())

function write(file: string, ...lines: readonly string[]): string {
  mkdirSync(dirname(user.path(`suite/${file}`)), { recursive: true })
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

test.each([29, 30])('under Jest %i, Verdict is in strict mode and binds Bluebird in each file', async (version) => {
  const files = [1, 2].map((n) =>
    write(
      `strict-${n}.test.cjs`,
      "const { describeCalls } = require('../strict-mode.cjs')",
      "test('calls', async () => expect(await describeCalls()).toBe('a has undefined, b has number'))",
    ),
  )
  expect(await runJest(version, files)).toMatchObject({ numPassedTestSuites: 2 })
})

test('a query from a copy of Bluebird that Jest loads after the start is refused', async () => {
  const file = write(
    'late-bluebird.test.cjs',
    `test('refusal', async () => {
      const pool = new (require('pg').Pool)({ connectionString: process.env.DATABASE_URL })
      const inProcess = await require('verdict/testing').startInProcess({ participants: {} })
      const verdict = await require('verdict').startService({ name: 'late', database: pool, signals: [] })
      const query = async () => void (await require('bluebird').resolve().then(() => pool.query('select 1')))
      const message = await verdict.transaction(query).catch((error) => error.message)
      await verdict.stop()
      await inProcess.stop()
      await pool.end()
      expect(message).toContain('A query was sent from a callback of a copy of Bluebird')
    })`,
  )
  expect(await runJest(30, [file])).toMatchObject({ numPassedTestSuites: 1 })
})

test('the suite passes under Vitest', async () => {
  const file = write('vitest.test.mjs', importSuite, `suite(await import('vitest'), ${mocks['nock 15']})`)
  expect(await runVitest(file)).toContain('6 passed')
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
  expect(await user.run('env', 'NODE_ENV=test', 'node', '--test', file)).toContain('fail 0')
})

function runVitest(file: string): Promise<string> {
  return user.run('node', 'node_modules/vitest/vitest.mjs', 'run', file, '--testTimeout=120000', '--hookTimeout=120000')
}

const serviceHead = `import express from 'express'
  import pg from 'pg'
  import { startService } from 'verdict'
  export const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL })`

const firstTest = block('docs/guides/testing.md', 'an order is stored if stock accepts it')
const firstService = `${serviceHead}
  export const [app, stockUrl] = [express(), 'http://127.0.0.1:3001']
  await pool.query('create table if not exists orders (sku text)')
  ${excerpt('README.md', 'const verdict =', 'const handleError')}
  export { verdict }`

test("the guide's first test passes under Vitest", async () => {
  write('first/src/orders.ts', firstService)
  expect(await runVitest(write('first/test/first.test.ts', firstTest))).toContain('2 passed')
})

test("the guide's first test passes under Jest with its advice", async () => {
  write('jest/src/orders.mjs', firstService)
  const code = firstTest.replace("from 'vitest'", "from '@jest/globals'").replace('orders.ts', 'orders.mjs')
  const restore = `afterAll(() => ${advice('docs/guides/testing.md', 'nock.restore()')})`
  const files = [0, 1].map((n) => write(`jest/test/${n}.test.mjs`, code, restore))
  expect(await runJest(30, files, '--experimental-vm-modules')).toMatchObject({ numPassedTests: 4 })
})

test("the guide's mock, chain of calls and delayed call pass, also beside aborts", async () => {
  const file = write(
    'chain.test.ts',
    `import { startService } from 'verdict'
    import { memoryResource, startInProcess } from 'verdict/testing'
    import { expect, test, vi } from 'vitest'
    const inProcess = await startInProcess({ participants: {} })
    test('mock', async () => {
      ${block('docs/guides/testing.md', 'vi.fn(')}
      await using orders = await startService({ name: 'orders' })
      const pay = () => orders.transaction((tx) => tx.on('payments').charge({ cents: 1 }))
      expect((await pay()).value).toEqual({ left: 99 })
      charge.mockRejectedValue(new Error('declined'))
      await expect(pay()).rejects.toMatchObject({ name: 'TransactionAborted' })
    })
    test('chain', async () => {
      const seen = []
      const operations = { reserve: (_, { metadata }) => seen.push(metadata) }
      await using stock = await startService({ name: 'stock', database: memoryResource(), callers: ['orders'], operations })
      ${block('docs/guides/testing.md', "tenant: 'acme'")}
      await expect(inProcess.client.transaction((tx) => tx.on('stock').reserve({}))).rejects.toThrow('callers')
      expect(seen).toEqual([{ tenant: 'acme' }])
    })
    test('idle', async () => {
      const [order, sent] = [1, []]
      const operations = { remind: ({ order }) => sent.push(order) }
      await using mailer = await startService({ name: 'mailer', database: memoryResource(), callers: ['orders'], operations })
      await using verdict = await startService({ name: 'orders' })
      await expect(verdict.transaction((tx) => (tx.after('mailer').remind({ order: 2 }), tx.abort('no')))).rejects.toThrow()
      ${block('docs/guides/testing.md', 'upTo')}
    })`,
  )
  expect(await runVitest(file)).toContain('3 passed')
})

test("the guide's rehearsal passes twice on one database, and fails for an order without its key", async () => {
  write(
    'stock/src/server.ts',
    `${serviceHead}
    async function reserve(customer) {
      await pool.query('update mugs set free = free - 1')
      await pool.query('insert into reserved values ($1)', [customer])
    }
    await startService({ name: 'stock', database: pool, callers: ['orders'], operations: { reserve } })`,
  )
  const orders = `${serviceHead}
    await pool.query('create table if not exists placed (n int); create table if not exists reserved (n int)')
    await pool.query('create table if not exists mugs (free int check (free >= 0))')
    const verdict = await startService({ name: 'orders', database: pool })
    export const placeOrder = ({ customer, key }) => verdict.transaction(async (tx) => {
      await pool.query('insert into placed values ($1)', [customer])
      await tx.on('stock').reserve(customer)
    }, { idempotencyKey: key })`
  const file = write(
    'orders/test/rehearsal.test.ts',
    block('docs/guides/testing.md', 'await rehearse('),
    `const { pool } = await import('../src/orders.ts')
    const seedDatabases = ({ mugs }) => pool.query('truncate placed, reserved, mugs; insert into mugs values (' + mugs + ')')
    const reader = (table) => async () => (await pool.query('select n from ' + table + ' order by n')).rows.map(({ n }) => n)
    const [customersWithOrders, customersWithReservations] = ['placed', 'reserved'].map(reader)`,
  )
  write('orders/src/orders.ts', orders)
  for (const run of ['first', 'second']) expect(await runVitest(file), run).toContain('1 passed')
  write('orders/src/orders.ts', orders.replace('idempotencyKey: key', ''))
  await expect(runVitest(file)).rejects.toThrow('a run that had committed was repeated')
})
