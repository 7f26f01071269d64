/**
 * The programs of docs/guides/nestjs.md in each supported version of NestJS, with the real GraphQL and microservice
 * packages.
 */
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, writeFileSync } from 'node:fs'
import { request } from 'node:http'
import { basename, join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { startDatabase } from '../../../infra/servers/fixture.ts'
import { freePort } from '../../../infra/servers/port.ts'
import { query } from '../../../infra/servers/query.ts'
import { newProject, packVerdict } from '../../processes/install/new-project.ts'
import { order, startServers, writePrograms } from '../../processes/readme/nestjs-guide.ts'
import { root, startProgram } from '../../processes/readme/program.ts'

vi.setConfig({ testTimeout: 600_000, hookTimeout: 600_000 }) // each version installs hundreds of packages

const apollo4 = ['@apollo/server@4', '@as-integrations/fastify@2']
const apollo5 = ['@apollo/server@5', '@as-integrations/express5', '@as-integrations/fastify@3']
const versions = [
  { nest: 10, type: 'commonjs', graphQl: 12, others: ['@nestjs/config@3', 'typeorm@0.3', ...apollo4] },
  { nest: 11, type: 'commonjs', graphQl: 13, others: ['@nestjs/config@4', 'typeorm@0.3', ...apollo5] },
  // On Fastify, @nestjs/apollo 14.3.0 calls a method that @nestjs/graphql 14.2 lacks.
  { nest: 12, type: 'module', graphQl: '14.2', others: ['@nestjs/config@12', 'typeorm@1', ...apollo5] },
]

/** Sends a request without a body, as a proxy that streams it does. */
async function statusOfEmptyChunks(port: number): Promise<unknown> {
  const headers = { 'transfer-encoding': 'chunked', 'idempotency-key': crypto.randomUUID(), 'x-user': 'proxy' }
  const [response] = await once(
    request(`http://localhost:${port}/totals`, { method: 'POST', headers }).end(),
    'response',
  )
  return response.resume().statusCode
}

let packed: ReturnType<typeof packVerdict>
beforeAll(() => {
  packed = packVerdict()
})
afterAll(() => packed[Symbol.dispose]())

describe.each(versions)('NestJS $nest', ({ nest, type, graphQl, others }) => {
  const resources = new AsyncDisposableStack()
  let user: ReturnType<typeof newProject>
  let servers: Awaited<ReturnType<typeof startServers>>
  const built = (file: string): string => user.path(`guide/built/${file}`)

  beforeAll(async () => {
    user = resources.use(newProject())
    const ofNest = ['common', 'core', 'platform-express', 'platform-fastify', 'microservices', 'typeorm']
    const packages = [
      ...ofNest.map((name) => `@nestjs/${name}@${nest}`),
      ...['decimal.js', 'mysql2', 'undici'],
      ...['graphql', 'apollo'].map((name) => `@nestjs/${name}@${graphQl}`),
      ...['graphql@16', 'reflect-metadata', 'rxjs', 'pg', '@types/pg', '@types/node@26', 'typescript@5.9', ...others],
    ]
    await user.run('npm', 'install', '--no-audit', '--no-fund', packed.tarball, ...packages)
    writePrograms(user.path('guide'))
    const filter = (path: string): boolean => basename(path) !== 'payment' // `writePrograms` has copied its contents
    cpSync(join(root, 'test/examples/nestjs'), user.path('guide'), { recursive: true, filter })
    cpSync(join(root, 'examples/express-and-nestjs/tsconfig.json'), user.path('guide/tsconfig.json'))
    writeFileSync(user.path('guide/package.json'), JSON.stringify({ type }))
    await user.run('npx', 'tsc', '-p', 'guide').catch((error: { stdout: string }) => expect.fail(error.stdout))
    servers = resources.use(await startServers(user.path('guide')))
  })
  afterAll(() => resources.disposeAsync())

  async function outputOf(file: string, env: object = {}): Promise<unknown> {
    const options = { env: { ...process.env, ...env }, timeout: 120_000 }
    return JSON.parse((await promisify(execFile)(process.execPath, [built(file)], options)).stdout)
  }

  test('routes, resolvers and message handlers reply with the exception of another service', async () => {
    await using running = new AsyncDisposableStack()
    running.use(
      await startProgram([built('stock/main.js')], /^Listening/, servers.environment('stock', await freePort())),
    )
    const port = await freePort()
    const environment = { ...servers.environment('orders', port), TCP_PORT: `${await freePort()}` }
    const { line } = running.use(await startProgram([built('handlers.js')], /^{.*}$/, environment))
    const body = { statusCode: 404, code: 'NotFoundException', message: 'There is no item hat.' }
    expect(JSON.parse(line)).toMatchObject({
      graphQl: { errors: [{ message: body.message, extensions: { status: 404, originalError: body } }] },
      message: body,
      refusal: expect.stringContaining('of a ClientProxy'),
    })
    expect([await order(port, 'hat'), await order(port, 'mug')]).toEqual([
      [404, body],
      [201, { sku: 'mug' }],
    ])
    expect(await servers.orders()).toEqual([{ sku: 'mug' }])
  })

  test('the interceptor runs mutations in a transaction, and hides why the commit has failed', async () => {
    const output = await outputOf('interceptor.js', { DATABASE_URL: servers.environment('orders', 0).DATABASE_URL })
    expect(output).toMatchObject({
      steps: ['migrate', 'init'],
      query: { data: { isInTransaction: false } },
      mutations: [{ data: { redeem: true } }, { errors: [{ message: 'The request could not be carried out.' }] }],
      routes: [false, [true]],
    })
    expect(JSON.stringify(output)).not.toMatch(/secret_rule|coupons/)
  })

  test.each([
    ['PostgreSQL', 'Express', 'Fastify'],
    ['MySQL', 'Fastify', 'Express'],
  ] as const)('a payment on %s takes effect once, at %s and at %s', async (kind, ...platforms) => {
    await using running = new AsyncDisposableStack()
    const database = await startDatabase(running, { kind, isReadCommitted: true })
    const walletPort = await freePort()
    const wallet = running.use(
      await startProgram([built('wallet/main.js')], /^Listening/, servers.environment('stock', walletPort)),
    )
    const ports: number[] = []
    for (const PLATFORM of platforms) {
      const port = await freePort()
      const own = { PLATFORM, DATABASE_URL: database.url, WALLET_URL: `http://localhost:${walletPort}` }
      running.use(
        await startProgram([built('payments.js')], /^Listening/, { ...servers.environment('orders', port), ...own }),
      )
      ports.push(port)
    }
    const send = async (port: number, path: string, body: object, key: string): Promise<readonly unknown[]> => {
      const headers = { 'content-type': 'application/json', 'idempotency-key': key, 'x-user': kind }
      const response = await fetch(`http://localhost:${port}/${path}`, {
        method: 'POST',
        headers,
        body: JSON.stringify(body),
      })
      return [response.status, await response.json()]
    }
    const mutation = (cents: number): object => ({
      query: `mutation { pay(cents: ${cents}) { ... on Receipt { number } ... on Decline { reason } } }`,
    })
    const requests = [
      ['payments', { cents: 10 }, [201, { cents: 10, paid: true }]],
      ['payments', { cents: 500 }, [402, { cents: 500, paid: false }]],
      ['graphql', mutation(10), [200, { data: { pay: { number: expect.stringMatching(/^R-\d+$/) } } }]],
      ['graphql', mutation(500), [200, { data: { pay: { reason: 'The balance is too low.' } } }]],
      ['totals', {}, [201, { total: '19.91' }]],
    ] as const
    // Each instance runs each request once, and the other one replays it.
    for (const [first = 0, second = 0] of [ports, ports.toReversed()])
      for (const [path, body, expected] of requests) {
        const key = crypto.randomUUID()
        const reply = await send(first, path, body, key)
        expect(reply).toMatchObject(expected)
        expect(await send(second, path, body, key)).toEqual(reply)
      }
    const clicks = await Promise.all(ports.map((port) => send(port, 'payments', { cents: 10 }, 'double click')))
    expect(clicks).toEqual([[201, expect.anything()], clicks[0]])
    for (const [index, port] of ports.entries()) {
      const [, batch] = await send(port, 'graphql', [mutation(10), mutation(10)], crypto.randomUUID())
      const results = (batch as readonly { errors?: [{ message: string }] }[]).map(({ errors }) => errors?.[0].message)
      expect(results.filter(Boolean)).toEqual([expect.stringContaining('this mutation was not run')])
      expect(await send(port, 'code', {}, 'unused')).toMatchObject([500, {}])
      expect(await statusOfEmptyChunks(port)).toBe(platforms[index] === 'Express' ? 201 : 415)
    }

    await wallet[Symbol.asyncDispose]()
    for (const reply of await Promise.all(ports.map((port) => send(port, 'payments', { cents: 10 }, `${port}`))))
      expect(reply).toMatchObject([503, { code: 'unavailable' }])
    expect(await database.query('select id from payments')).toHaveLength(11)
    await expect.poll(() => database.query('select id from mails')).toHaveLength(7)
    const walletData = { url: servers.environment('stock', 0).DATABASE_URL }
    expect(await query(walletData, 'select spent from wallets where user_id = $1', [kind])).toEqual([{ spent: 70 }])
  })

  test('each call has its own request-scoped providers', async () => {
    expect(await outputOf('tenants.js')).toEqual(['ann', 'bob', 400])
  })

  test('an application with migrationsRun restarts although a prepared branch locks its table', async () => {
    expect(await outputOf('migration.js', servers.environment('stock', 0))).toEqual([{ free: 9, name: null }])
  })
})
