import { spawn, spawnSync } from 'node:child_process'
import { existsSync, globSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { freePort } from '../../../infra/servers/port.ts'
import { ended, lineOf } from '../../../infra/servers/process.ts'
import { logIn } from '../../../packages/cli/test/console-login.ts'
import { addByPnpm, newProject, packVerdict } from './new-project.ts'
import { statusOfNewReplica } from './start-replica.ts'

// Other installers, the oldest Node and TypeScript 5 are in test/compatibility/dependencies.

const install = ['install', '--no-audit', '--no-fund']
let packed: ReturnType<typeof packVerdict>
let user: ReturnType<typeof newProject>

beforeAll(async () => {
  packed = packVerdict()
  user = newProject()
  await user.run('npm', ...install, packed.tarball, 'zod')
})

afterAll(() => {
  packed[Symbol.dispose]()
  user[Symbol.dispose]()
})

test('no package that npm installs with Verdict has an install script', () => {
  const { packages } = JSON.parse(readFileSync(user.path('package-lock.json'), 'utf8')) as {
    readonly packages: Readonly<Record<string, { readonly hasInstallScript?: boolean }>>
  }
  expect(packages).toHaveProperty(['node_modules/pino'])
  expect(Object.keys(packages).filter((path) => packages[path]?.hasInstallScript)).toEqual([])
})

test('`pnpm add` succeeds without any setting or approval, and the first program runs', async () => {
  using other = newProject()
  await addByPnpm(other, packed.tarball, 'zod')
  expect(await other.run('node', 'first.mts')).toBe('[ 30, 70 ]\n')
})

test('without `pg` and `mysql2` only what needs them is refused, with the command that installs it', async () => {
  expect(await user.run('node', 'first.mts')).toBe('[ 30, 70 ]\n')
  await expect(user.run('node', '-e', "require('verdict/postgres')")).rejects.toThrow('npm install pg')
  await expect(user.run('node', 'service.cjs')).rejects.toThrow('npm install undici')
  await expect(user.run('node', '-e', "require('verdict/mysql')")).rejects.toThrow('npm install mysql2')
})

test.each([
  ['postgres', 'pg'],
  ['mysql', 'mysql2'],
])('a trial of %s without its driver names the command that installs %s', async (scheme, driver) => {
  const trial = ['node_modules/.bin/verdict', 'doctor', '--database', 'DB', '--trial']
  await expect(user.run('env', `DB=${scheme}://127.0.0.1:0/shop`, ...trial)).rejects.toThrow(
    `The trial needs the package ${driver}: npm install ${driver}\n`,
  )
})

test('without undici, or with an unsupported version, `verdict/http` is refused with the command that installs it', async () => {
  const imported = () => user.run('node', '--input-type=module', '-e', "import { joinHttp } from 'verdict/http'")
  await expect(imported()).rejects.toThrow('verdict/http needs the package undici: npm install undici')
  const undici = user.path('node_modules/undici')
  using end = new DisposableStack()
  end.defer(() => rmSync(undici, { recursive: true }))
  mkdirSync(undici)
  writeFileSync(join(undici, 'package.json'), '{ "name": "undici", "version": "5.29.0" }')
  writeFileSync(join(undici, 'index.js'), '')
  await expect(imported()).rejects.toThrow('but version 5.29.0 is installed. Install a supported version: npm install')
})

test('only the code and the types of `verdict/http` refer to undici', () => {
  const dist = user.path('node_modules/verdict/dist')
  const importing = globSync('**/*.{cjs,cts}', { cwd: dist }).filter((file) =>
    /(?:require\(|import\(|from )"undici["/]/.test(readFileSync(join(dist, file), 'utf8')),
  )
  expect(importing.toSorted()).toEqual(['http.cjs', 'http.d.cts'])
})

test('the bundle contains only the libraries for which infra/release/README.md gives a reason', () => {
  const dist = user.path('node_modules/verdict/dist')
  const bundled = globSync('**/*.cjs', { cwd: dist }).flatMap((file) => {
    // A comment with its path precedes the code of each source file.
    const paths = readFileSync(join(dist, file), 'utf8').matchAll(/^\/\/ \S*node_modules\/((?:@[^/]+\/)?[^/]+)/gm)
    return [...paths].map(([, name]) => name)
  })
  const ofLmdb = ['lmdb', '@harperfast/extended-iterable', 'ordered-binary', 'weak-lru-cache']
  const ofMarkdownIt = ['markdown-it', 'entities', 'linkify-it', 'mdurl', 'punycode.js', 'uc.micro']
  expect(new Set(bundled)).toEqual(new Set(['commander', 'msgpackr', 'zod', ...ofLmdb, ...ofMarkdownIt]))
  const licences = readFileSync(join(dist, 'LICENSES.txt'), 'utf8')
  for (const name of new Set(bundled)) expect(licences).toMatch(new RegExp(`^${name} \\d`, 'm'))
})

test('extensions that a service registers in msgpackr do not change what Verdict stores and sends', async () => {
  symlinkSync(join(import.meta.dirname, '../../node_modules/msgpackr'), user.path('node_modules/msgpackr'), 'dir')
  using end = new DisposableStack()
  end.defer(() => rmSync(user.path('node_modules/msgpackr')))
  expect(await user.run('node', 'own-extension.cjs')).toContain('[ 105, 3 ]')
})

test('a service whose telemetry is configured but cannot be exported reports that once', async () => {
  expect(await user.run('node', 'no-sdk.cjs')).toBe('VERDICT_TELEMETRY_LOST\n')
  expect(await user.run('node', 'no-sdk.cjs', 'start')).toMatch(/^OpenTelemetry is not installed.*\n$/)
})

test('`verdict dev` reports that its telemetry cannot be exported', async () => {
  const args = [
    user.path('node_modules/verdict/dist/bin.cjs'),
    'dev',
    '--broker',
    'own',
    '--port',
    `${await freePort()}`,
  ]
  const env = { PATH: process.env['PATH'], OTEL_TRACES_EXPORTER: 'console' }
  const dev = spawn(process.execPath, args, { cwd: user.path('.'), env })
  try {
    const [line] = await lineOf(dev.stderr, /^verdict dev: .*/, 'verdict dev')
    expect(line).toMatch(/OpenTelemetry is not installed.*does not change your application's packages/)
  } finally {
    dev.kill('SIGTERM')
    await ended(dev)
  }
})

test('each link of a packed page leads to a packed file', () => {
  const packed = user.path('node_modules/verdict')
  const pages = globSync('{README,docs/**/*}.md', { cwd: packed })
  expect(pages).toContain('docs/guides/transactions.md')
  const missing = pages.flatMap((page) => {
    const text = readFileSync(join(packed, page), 'utf8').replaceAll(/^```[\s\S]*?^```/gm, '')
    const files = [...text.matchAll(/\]\((?!https?:)([^)\s#]+)/g)].map(([, file = '']) => file)
    return files.filter((file) => !existsSync(join(packed, page, '..', file))).map((file) => `${page}: ${file}`)
  })
  expect(missing).toEqual([])
})

test('a replica starts, and `verdict status` shows it as the leader', async () => {
  const status = await statusOfNewReplica(user, process.execPath)
  expect(status).toMatchObject({ group: expect.stringContaining('main'), leader: 'n1' })
})

test('`verdict console` has its page, though NATS does not answer', async () => {
  const program = user.path('node_modules/verdict/dist/bin.cjs')
  const served = spawn(process.execPath, [program, 'console', '--json', '--servers', 'nats://127.0.0.1:1'])
  try {
    const [line] = await lineOf(served.stdout, /^\{.*\}$/, 'verdict console')
    const { link } = JSON.parse(line) as { readonly link: string }
    const { cookie, urlOf } = await logIn(link)
    const loaded = ['/', '/console.css', '/live.js'].map((path) => fetch(urlOf(path), { headers: { cookie } }))
    expect((await Promise.all(loaded)).map(({ status }) => status)).toEqual([200, 200, 200])
    const runbook = await fetch(urlOf('/manual?page=docs/operate/runbooks/no-leader.md'), {
      headers: { cookie },
    })
    expect(await runbook.text()).toContain('<code>VerdictNoLeader</code>')
  } finally {
    served.kill('SIGTERM')
    await ended(served)
  }
})

const asOldNode = [
  '--import',
  "data:text/javascript,Object.defineProperty(process.versions, 'node', { value: '24.16.0' })",
]
const oldNodeMessage = 'verdict: This is Node 24.16.0, and Node >=26 is needed.'

test.each(['status', 'replica'])('the command %s reports the required Node version', (command) => {
  const args = [...asOldNode, user.path('node_modules/verdict/dist/bin.cjs'), command]
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' })
  expect({ status, stdout, stderr }).toEqual({ status: 1, stdout: '', stderr: `${oldNodeMessage}\n` })
})

test('the build reports the required Node version', () => {
  const build = join(import.meta.dirname, '../../../infra/release/prepare.mjs')
  const { status, stderr } = spawnSync(process.execPath, [...asOldNode, build], { encoding: 'utf8', env: {} })
  expect({ status, stderr }).toEqual({ status: 1, stderr: `${oldNodeMessage}\n` })
})

test.each(['verdict', 'verdict/client', 'verdict/participant'])(
  '%s reports the required Node version',
  async (entry) => {
    const loaded = user.run('node', ...asOldNode, '-e', `require('${entry}')`)
    await expect(loaded).rejects.toThrow(oldNodeMessage)
  },
)

test('with the tools of a usual project, programs run, types are right, and tests in Vitest and Jest pass, those of NestJS, too', async () => {
  await user.run('npm', ...install, packed.tarball, 'pg')
  await user.addTools()
  const tsc = (...args: string[]) => user.run('node', 'node_modules/typescript/bin/tsc', '--singleThreaded', ...args)
  expect(await user.run('node', 'common.cjs')).toBe('function function function function function\n')
  expect(await user.run('node', 'service.cjs')).toBe('http postgres\n')
  expect(await user.run('node', 'routes.cjs')).toBe('1 2 3 TransactionAborted 3\n')
  await user.run(
    'node',
    '--input-type=module',
    '-e',
    "import { joinAgent, joinDispatcher, joinHttp } from 'verdict/http'",
  )
  expect(await user.run('npx', 'verdict', '--version')).toMatch(/^\d+\.\d+\.\d+\n$/)
  for (const [module, resolution] of [
    ['nodenext', 'nodenext'],
    ['esnext', 'bundler'],
  ]) {
    const settings = ['--module', `${module}`, '--moduleResolution', `${resolution}`, '--target', 'es2022']
    await tsc(
      '--noEmit',
      '--declaration',
      '--strict',
      '--types',
      'node',
      ...settings,
      'deposit.ts',
      'typed.ts',
      'typed-http.ts',
      'metadata.ts',
    )
  }
  const older = ['--strict', '--target', 'es2021', '--module', 'nodenext', '--types', 'node']
  await tsc('--noEmit', ...older, 'cause.ts')
  await user.run('node', 'node_modules/vitest/vitest.mjs', 'run', 'deposit.test.ts')
  await tsc('--project', 'nest') // CommonJS with decorators
  // As the projects that Nest makes run it: Nest itself is of ES modules.
  await user.run('node', '--experimental-vm-modules', 'node_modules/jest/bin/jest.js', '--testRegex', 'spec.js$')
})
