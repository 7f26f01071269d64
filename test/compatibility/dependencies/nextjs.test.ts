/** Builds and runs examples/nextjs on real Next.js, with the packed Verdict. */
import { spawn } from 'node:child_process'
import { globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { defineParticipant, refuse } from '@verdict/participant'
import { memoryResource } from '@verdict/testing'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { freePort } from '../../../infra/servers/port.ts'
import { type PostgresServer, startPostgres } from '../../../infra/servers/postgres.ts'
import { ended, Guard, lineOf } from '../../../infra/servers/process.ts'
import { query } from '../../../infra/servers/query.ts'
import { newProject, packVerdict } from '../../processes/install/new-project.ts'
import { root, startDev } from '../../processes/readme/program.ts'

vi.setConfig({ testTimeout: 600_000, hookTimeout: 600_000 })

const example = join(root, 'examples/nextjs')
const modules = globSync('**/*.ts', { cwd: example }).map((file) => [file, readFileSync(join(example, file), 'utf8')])

const files: Readonly<Record<string, string>> = {
  ...Object.fromEntries(modules),
  'app/layout.tsx': `export default function Layout({ children }: { children: React.ReactNode }) {
    return <html lang="en"><body>{children}</body></html>
  }`,
  'app/page.tsx': `import { order } from './actions'
  export default function Page() {
    return <form action={order}><input name="sku" /></form>
  }`,
  'app/render/loading.tsx': 'export default function Loading() { return null }',
  // This page writes while it renders, so that the test can see whether a server component's own insert is rolled back.
  'app/render/[sku]/page.tsx': `import { connection } from 'next/server'
  import { TransactionAborted } from 'verdict'
  import { placeOrder } from '../../../lib/orders'
  export default async function Page({ params }: { params: Promise<{ sku: string }> }) {
    await connection()
    const refused = (error: unknown) => (error instanceof TransactionAborted ? error.answer.code : 'unknown')
    return <output>{await placeOrder((await params).sku).then(() => 'ordered', refused)}</output>
  }`,
}

const resources = new AsyncDisposableStack()
let user: ReturnType<typeof newProject>
let database: PostgresServer
let settings: Readonly<Record<string, string>>

function write(file: string, code: string): void {
  mkdirSync(dirname(user.path(`shop/${file}`)), { recursive: true })
  writeFileSync(user.path(`shop/${file}`), code)
}

beforeAll(async () => {
  using packed = packVerdict()
  user = resources.use(newProject())
  const packages = [
    'next@16',
    'react@19',
    'react-dom@19',
    'pg',
    'typescript@5.9',
    '@types/node@26',
    '@types/react@19',
    '@types/pg',
  ]
  await user.run('npm', 'install', '--no-audit', '--no-fund', packed.tarball, ...packages)
  database = resources.use(await startPostgres())
  await query(database, 'create table orders (sku text)')
  const dev = resources.use(await startDev(user.path('.')))
  settings = { ...dev.setting, DATABASE_URL: database.url }
  const reserve = ({ sku }: { sku: string }) => {
    if (sku.startsWith('rare')) throw refuse('sold-out')
    return { left: 9 }
  }
  const stock = defineParticipant({ name: 'stock', resource: memoryResource(), operations: { reserve } })
  resources.use(await stock.serve({ servers: Object.values(dev.setting) }))
})

afterAll(() => resources.disposeAsync())

function next(args: readonly string[], env: Readonly<Record<string, string>> = {}) {
  const child = spawn(process.execPath, [user.path('node_modules/next/dist/bin/next'), ...args], {
    cwd: user.path('shop'),
    env: { PATH: process.env['PATH'], NEXT_TELEMETRY_DISABLED: '1', ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  const guard = new Guard('TERM')
  guard.watch(child)
  child.once('exit', () => guard.release())
  const running = { child, output: '' }
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (running.output += text))
  return running
}

describe.each([
  ['start', '--turbopack', {}],
  ['start', '--turbopack', { cacheComponents: true }], // replaces setImmediate, Date and Math.random
  ['start', '--webpack', {}],
  ['dev', '--turbopack', {}],
])('next %s, bundled with %s, configured with %j', (command, bundler, config) => {
  let server: ReturnType<typeof next>
  let url: string

  const stored = async () =>
    (await query(database, 'delete from orders returning sku')).map((row) => String(row['sku']))
  const post = (sku: string) => fetch(`${url}/api/orders`, { method: 'POST', body: JSON.stringify({ sku }) })

  beforeAll(async () => {
    rmSync(user.path('shop'), { recursive: true, force: true })
    for (const [file, code] of Object.entries(files)) write(file, code)
    write('next.config.mjs', `export default ${JSON.stringify(config)}`)
    if (command === 'start') {
      const build = next(['build', bundler]) // without the addresses of NATS and of the database
      await ended(build.child)
      expect(build.child.exitCode, build.output).toBe(0)
      expect(build.output).not.toMatch(/warning/i)
    }
    const port = String(await freePort())
    url = `http://127.0.0.1:${port}`
    server = next([command, '--hostname', '127.0.0.1', '--port', port], settings)
    await lineOf(server.child.stdout, /Ready/, 'Next.js')
  })

  afterAll(async () => {
    if (server === undefined) return
    server.child.kill('SIGTERM')
    await ended(server.child)
  })

  test('a route handler commits an order, and rolls back its own insert after a refusal', async () => {
    const [ordered, refused] = [await post('mug'), await post('rare')]
    expect([ordered.status, await ordered.json()], server.output).toEqual([201, { left: 9 }])
    expect([refused.status, await refused.json()]).toMatchObject([409, { code: 'sold-out' }])
    expect(await stored()).toEqual(['mug'])
  })

  test('a server action commits an order, and rolls back its own insert after a refusal', async () => {
    const [action = ''] = /\$ACTION_ID_\w+/.exec(await (await fetch(url)).text()) ?? []
    const submit = async (sku: string) => {
      const body = new FormData()
      body.set(action, '')
      body.set('sku', sku)
      return (await fetch(url, { method: 'POST', body, headers: { origin: url }, redirect: 'manual' })).headers.get(
        'location',
      )
    }
    expect([await submit('mug'), await submit('rare')], server.output).toEqual(['/?ordered', '/?code=sold-out'])
    expect(await stored()).toEqual(['mug'])
  })

  test('server components and route handlers that run at the same time keep their transactions apart', async () => {
    const render = async (sku: string) => /<output>(.*?)</.exec(await (await fetch(`${url}/render/${sku}`)).text())?.[1]
    const route = async (sku: string) => (await post(sku)).status
    const results = await Promise.all([render('mug'), render('rare-mug'), route('pot'), route('rare-pot')])
    expect(results, server.output).toEqual(['ordered', 'sold-out', 201, 409])
    expect((await stored()).toSorted()).toEqual(['mug', 'pot'])
  })

  test.runIf(command === 'dev')('reloaded code commits and rolls back', async () => {
    write('lib/verdict.ts', `${files['lib/verdict.ts']}\nexport const edition = 2\n`)
    write('lib/orders.ts', `${files['lib/orders.ts']}`.replace('return value', 'return { ...value, edition: 2 }'))
    await expect.poll(async () => (await post('mug')).json(), { timeout: 60_000 }).toEqual({ left: 9, edition: 2 })
    await stored()
    expect([(await post('pot')).status, (await post('rare')).status]).toEqual([201, 409])
    expect(await stored()).toEqual(['pot'])
  })

  test('Verdict has logged no warning', () => {
    expect(server.output).not.toContain('VERDICT_')
  })
})
