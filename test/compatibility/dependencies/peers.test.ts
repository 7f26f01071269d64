/** Installs the packed file beside old and new versions of every optional peer, without flags. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { optionalPeers } from '../../../packages/entries/optional-peers.ts'
import { addByPnpm, newProject, packVerdict } from '../../processes/install/new-project.ts'

vi.setConfig({ testTimeout: 600_000, hookTimeout: 600_000 }) // each installs hundreds of packages

const tsc = join(import.meta.dirname, '../../../infra/node_modules/.bin/tsc')

type Project = ReturnType<typeof newProject>

let packed: ReturnType<typeof packVerdict>

beforeAll(() => {
  packed = packVerdict()
})

afterAll(() => packed[Symbol.dispose]())

const install = (user: Project, ...packages: string[]) =>
  user.run('npm', 'install', '--no-audit', '--no-fund', '--save-exact', ...packages)

/** Gives the tests of a `describe` a project that has these packages first, and then Verdict. */
function projectWith(packages: readonly string[]): () => Project {
  let user: Project
  beforeAll(async () => {
    user = newProject()
    await install(user, ...packages)
    await install(user, packed.tarball)
  })
  afterAll(() => user[Symbol.dispose](), 120_000) // thousands of files
  return () => user
}

async function expectTelemetry(user: Project): Promise<void> {
  expect(JSON.parse(await user.run('node', 'own-sdk.cjs'))).toEqual({
    spans: expect.arrayContaining(['request', 'transaction', 'left/add', 'in the operation', 'left/prepare', 'decide']),
    scopes: expect.arrayContaining(['@verdict/client', '@verdict/participant', '@verdict/coordinator']),
    warnings: [],
  })
}

const loadEntries =
  "for (const name of ['postgres', 'mysql', 'nestjs']) require('verdict/' + name); console.log('loaded')"

const supported = {
  'of late 2024': [
    ...['pg@8.11.0', 'mysql2@3.11.0', '@nestjs/common@10.4.0', '@nestjs/core@10.4.0', 'rxjs@7.2.0'],
    ...['@opentelemetry/sdk-node@0.54.0', '@opentelemetry/resources@1.27.0'],
    ...['@opentelemetry/instrumentation-runtime-node@0.12.2', 'undici@6.19.0'],
  ],
  'of mid 2025': [
    ...['pg@8.16.0', 'mysql2@3.14.2', '@nestjs/common@11.1', '@nestjs/core@11.1', 'rxjs@7.8'],
    ...['@opentelemetry/sdk-node@0.203.0', '@opentelemetry/resources@2.0.1'],
    ...['@opentelemetry/instrumentation-runtime-node@0.17.0', 'undici@7.10.0'],
  ],
  'in their newest versions': Object.keys(optionalPeers),
}

describe.each(Object.entries(supported))('beside peers %s', (_, packages) => {
  const user = projectWith([...packages, '@types/node@26'])

  test('the entries for databases and NestJS load', async () => {
    expect(await user().run('node', '-e', loadEntries)).toBe('loaded\n')
  })

  test("the types of verdict/mysql accept the service's pools", async () => {
    await user().run(tsc, '--noEmit', '--strict', '--module', 'nodenext', '--types', 'node', 'mysql-pools.ts')
  })

  test('requests of fetch, undici and node:http take part, and the types of verdict/http accept their agents', async () => {
    expect(await user().run('node', 'routes.cjs')).toBe('1 2 3 TransactionAborted 3\n')
    await user().run(tsc, '--noEmit', '--strict', '--module', 'nodenext', '--types', 'node', 'typed-http.ts')
  })

  test("the service's SDK exports Verdict's spans in the trace of the request, and its metrics", () =>
    expectTelemetry(user()))

  test("an SDK that is started after Verdict exports spans, and Verdict warns that it won't export metrics", async () => {
    expect(JSON.parse(await user().run('node', 'own-sdk.cjs', 'late'))).toMatchObject({
      spans: expect.arrayContaining(['transaction']),
      warnings: ['VERDICT_TELEMETRY_LOST'],
    })
  })

  test('startTelemetry exports spans, or logs once which version it needs', async () => {
    const expected = packages.includes('@opentelemetry/sdk-node')
      ? /name: 'transaction'/
      : /^startTelemetry supports @opentelemetry\/sdk-node >=0\.301\.0 <1\.0\.0, but version 0\.(54|203)\.0 is installed.*\n$/
    expect(await user().run('node', 'no-sdk.cjs', 'start')).toMatch(expected)
  })
})

describe('beside peers that are too old', () => {
  const user = projectWith([
    ...['pg@8.7.3', 'mysql2@2.3.3', '@nestjs/common@9.4.3', '@nestjs/core@9.4.3', 'rxjs@7.1.0'],
    ...['@opentelemetry/sdk-node@0.41.2', '@opentelemetry/api@1.4.1', 'undici@5.29.0'],
  ])

  test('a service that uses none of them through Verdict runs', async () => {
    expect(await user().run('node', 'first.mts')).toBe('[ 30, 70 ]\n')
  })

  test.each([
    ['verdict/postgres', 'pg >=8.11.0 <9.0.0, but version 8.7.3'],
    ['verdict/mysql', 'mysql2 >=3.11.0 <4.0.0, but version 2.3.3'],
    ['verdict/http', 'undici >=6.19.0 <9.0.0, but version 5.29.0'],
    ['verdict/nestjs', '@nestjs/common >=10.4.0 <13.0.0, but version 9.4.3'],
  ])('%s names the supported range and the installed version', async (entry, versions) => {
    await expect(user().run('node', '-e', `require('${entry}')`)).rejects.toThrow(`${entry} supports ${versions}`)
  })

  test('an SDK for API 1.4, which has neither late links nor gauges, exports spans and metrics', () =>
    expectTelemetry(user()))
})

test.each([['@opentelemetry/sdk-node@0.203.0'], ['@nestjs/common@10.4.0']])(
  'Verdict installs beside %s when the other peers of its family are absent',
  async (peer) => {
    using user = newProject()
    await install(user, peer)
    await install(user, packed.tarball)
    expect(await user.run('node', 'first.mts')).toBe('[ 30, 70 ]\n')
  },
)

test('an older SDK can be installed after Verdict', async () => {
  using user = newProject()
  await install(user, packed.tarball)
  await install(user, '@opentelemetry/sdk-node@0.203.0')
  await expectTelemetry(user)
})

test("with pnpm, an SDK that has its own, older copy of the API exports Verdict's spans and metrics", async () => {
  using user = newProject()
  writeFileSync(user.path('pnpm-workspace.yaml'), 'allowBuilds: { protobufjs: false }') // a dependency of the SDK
  await addByPnpm(user, '@opentelemetry/sdk-node@0.203.0', '@opentelemetry/api@1.8.0', 'mysql2@2.3.3', packed.tarball)
  await expectTelemetry(user)
  await expect(user.run('node', '-e', "require('verdict/mysql')")).rejects.toThrow('but version 2.3.3 is installed')
})

test('a service that is bundled into one file loads without node_modules', async () => {
  using user = newProject()
  using empty = newProject()
  await install(user, packed.tarball, 'esbuild', 'pg')
  const sdk = Object.keys(optionalPeers).filter((name) => name.startsWith('@opentelemetry/'))
  const options = ['--bundle', '--platform=node', ...sdk.map((name) => `--external:${name}`)]
  await user.run('npx', 'esbuild', 'bundled.cjs', ...options, `--outfile=${empty.path('all.cjs')}`)
  expect(JSON.parse(await empty.run('node', 'all.cjs'))).toMatchObject({ msg: 'function function' })
})
