/**
 * Runs two services with each popular tool that sends in the background, and without the option `allow`. The vendors
 * are mocks.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { copyFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { type Certificates, makeCertificates } from '../../../infra/servers/nats-keys.ts'
import { freePort } from '../../../infra/servers/port.ts'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { cleanEnvironment, Guard, lineOf } from '../../../infra/servers/process.ts'
import { query } from '../../../infra/servers/query.ts'
import { newProject, packVerdict } from '../../processes/install/new-project.ts'
import { startDev } from '../../processes/readme/program.ts'
import { type Reply, startVendorMock, type VendorMock } from './vendor-mock.ts'

vi.setConfig({ testTimeout: 120_000, hookTimeout: 600_000 }) // it installs hundreds of packages

interface Tool {
  /** Its name in `reporting-tools.cjs`. */
  readonly name: string
  readonly packages: readonly string[]
  readonly reply?: Reply
  readonly needsTls?: boolean
}

const elasticReply: Reply = ({ pathname }) => (pathname === '/' ? [200, { version: '8.15.0' }] : [202, {}])

const newRelicReply: Reply = ({ host, searchParams }) => {
  const harvest = { report_period_ms: 1_000, harvest_limits: { custom_event_data: 1_000 } }
  const values: Record<string, object> = {
    preconnect: { redirect_host: host },
    connect: { agent_run_id: 'run', event_harvest_config: harvest },
  }
  return [200, { return_value: values[searchParams.get('method') ?? ''] ?? null }]
}

const tools: readonly Tool[] = [
  { name: 'Sentry', packages: ['@sentry/node@11'] },
  { name: 'dd-trace', packages: ['dd-trace@5'] },
  { name: 'dd-trace without a buffer', packages: ['dd-trace@5'] },
  { name: 'winston', packages: ['winston@3'] },
  { name: 'PostHog', packages: ['posthog-node@6'], reply: () => [200, { results: {} }] },
  { name: 'Bugsnag', packages: ['@bugsnag/node@9'] },
  { name: 'Elastic APM', packages: ['elastic-apm-node@4'], reply: elasticReply },
  { name: 'LaunchDarkly', packages: ['@launchdarkly/node-server-sdk@9'] },
  { name: 'New Relic', packages: ['newrelic@13'], reply: newRelicReply, needsTls: true },
  { name: 'pino-loki', packages: ['pino@10', 'pino-loki@3'] },
]

const serviceNames = ['orders', 'stock']

/** More than the largest batch, which is PostHog's 20 events. */
const plainOrders = 25

/** Fewer than the connections of a pool, so that no order waits for another. */
const concurrentOrders = 8

const shared = new AsyncDisposableStack()
let user: ReturnType<typeof newProject>
let certificates: Certificates
let postgres: Awaited<ReturnType<typeof startPostgres>>
let dev: Awaited<ReturnType<typeof startDev>>

const databaseOf = (service: string) => ({ url: postgres.url.replace(/postgres$/, service) })

async function installProject(): Promise<void> {
  using packed = packVerdict()
  user = shared.use(newProject())
  const packages = ['pg', 'undici', 'express@5', ...new Set(tools.flatMap((tool) => tool.packages))]
  const flags = ['--no-audit', '--no-fund', '--ignore-scripts']
  await user.run('npm', 'install', ...flags, packed.tarball, ...packages)
}

beforeAll(async () => {
  await installProject()
  for (const file of ['only-test-servers.cjs', 'reporting-service.cjs', 'reporting-tools.cjs'])
    copyFileSync(join(import.meta.dirname, file), user.path(file))
  certificates = makeCertificates(user.path('.'), 'IP:127.0.0.1')
  postgres = shared.use(await startPostgres())
  dev = shared.use(await startDev(user.path('.')))
  for (const service of serviceNames) {
    await query(postgres, `create database ${service}`)
    await query(databaseOf(service), 'create table entries (tool text, id int)')
  }
})

afterAll(() => shared.disposeAsync())

/** Starts a process that can connect only to these URLs, and inherits no settings of a tool. */
function startNode(args: readonly string[], allowedUrls: readonly string[], env: Record<string, string> = {}) {
  const child = spawn(process.execPath, ['--require', './only-test-servers.cjs', ...args], {
    cwd: user.path('.'),
    env: cleanEnvironment({ ...env, ALLOWED_PORTS: allowedUrls.map((url) => new URL(url).port).join() }),
  })
  const guard = new Guard('KILL')
  guard.watch(child)
  let log = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (log += chunk))
  const exitCode = once(child, 'close').then(([code]) => code as number | null)
  const kill = async (): Promise<void> => {
    child.kill('SIGKILL')
    await exitCode
    guard.release()
  }
  return { stdout: child.stdout, exitCode, log: () => log, [Symbol.asyncDispose]: kill }
}

test('the preload reports and prevents a connection to a server that is not listed', async () => {
  await using unlisted = await startVendorMock(() => [200, {}])
  await using child = startNode(['--eval', `fetch('${unlisted.url}')`], [])
  expect(await child.exitCode).toBe(1)
  expect(child.log()).toContain(`Forbidden connection: ${new URL(unlisted.url).host}`)
  expect(unlisted.bodies).toEqual([])
})

describe.each(tools)('with $name', ({ name, reply = () => [200, {}], needsTls }) => {
  const resources = new AsyncDisposableStack()
  const services: ReturnType<typeof startNode>[] = []
  const committed: number[] = []
  let vendor: VendorMock
  let ordersPort: number
  let lastId = 0

  beforeAll(async () => {
    vendor = resources.use(await startVendorMock(reply, needsTls ? certificates.server : undefined))
    const stockPort = await freePort()
    ordersPort = await freePort()
    for (const service of serviceNames) {
      const env = {
        ...dev.setting,
        SERVICE: service,
        TOOL: name,
        VENDOR_URL: vendor.url,
        DATABASE_URL: databaseOf(service).url,
        PORT: String(service === 'stock' ? stockPort : ordersPort),
        STOCK_URL: `http://127.0.0.1:${stockPort}`,
        NODE_EXTRA_CA_CERTS: certificates.ca,
      }
      const allowedUrls = [vendor.url, postgres.url, ...Object.values(dev.setting)]
      services.push(resources.use(startNode(['reporting-service.cjs'], allowedUrls, env)))
    }
    await Promise.all(services.map(({ stdout }) => lineOf(stdout, /^Listening/, name))).catch(() => expect.fail(logs()))
  })
  afterAll(() => resources.disposeAsync())

  const logs = (): string => services.map(({ log }) => log()).join('\n')

  async function order(kind: 'plain' | 'slow' | 'declined' | 'refused' | 'last'): Promise<string> {
    const id = ++lastId
    const response = await fetch(`http://127.0.0.1:${ordersPort}/orders/${kind}/${id}`, { method: 'POST' })
    const outcome = await response.text()
    if (outcome === 'committed') committed.push(id)
    return outcome
  }

  /** The events of all orders so far that have not reached the vendor. */
  function missingEvents(): string[] {
    const ids = Array.from({ length: lastId }, (_, index) => index + 1)
    const events = serviceNames.flatMap((service) => ids.map((id) => `event_${service}_${id}_end`))
    return events.filter((event) => !vendor.bodies.some((body) => body.includes(event)))
  }

  const allEventsArrive = () => expect.poll(missingEvents, { timeout: 60_000, message: logs() }).toEqual([])

  test('orders commit although the callback and the route report events, and the events arrive', async () => {
    expect(await order('slow'), logs()).toBe('committed')
    for (let count = 0; count < plainOrders; count += 1) expect(await order('plain'), logs()).toBe('committed')
    await allEventsArrive()
  })

  test('concurrent orders commit, and their events arrive', async () => {
    const outcomes = await Promise.all(Array.from({ length: concurrentOrders }, () => order('slow')))
    expect(outcomes, logs()).toEqual(outcomes.map(() => 'committed'))
    await allEventsArrive()
  })

  test('an aborted order keeps its reason, and its events arrive', async () => {
    expect(await order('declined')).toContain('The card was declined.')
    expect(await order('refused')).toMatch(/^http-409: /)
    await allEventsArrive()
  })

  test('an order that is open at a graceful shutdown commits, and no event is lost', async () => {
    expect(await order('last'), logs()).toBe('committed')
    expect(await Promise.all(services.map(({ exitCode }) => exitCode)), logs()).toEqual([0, 0])
    await allEventsArrive()
  })

  test.each(serviceNames)('the database of %s has exactly the committed orders', async (service) => {
    const rows = await query(databaseOf(service), 'select id from entries where tool = $1 order by id', [name])
    expect(rows).toEqual(committed.toSorted((a, b) => a - b).map((id) => ({ id })))
  })

  test('the tool has connected only to its mock', () => {
    expect(logs()).not.toContain('Forbidden connection')
  })
})
