// Runs the guide with the packed Verdict and the real tools, in a temporary project. The vendors are mocks.
import { writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { Cluster } from '../../../infra/servers/cluster.ts'
import { freePort } from '../../../infra/servers/port.ts'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { Process } from '../../../infra/servers/process.ts'
import { query } from '../../../infra/servers/query.ts'
import { startVendorMock } from '../../compatibility/dependencies/vendor-mock.ts'
import { newProject, packVerdict } from '../install/new-project.ts'
import { block, file } from './harness/manual.ts'
import { concurrentOrders, ordersProgram, stockProgram } from './vendor-programs.ts'

vi.setConfig({ testTimeout: 180_000, hookTimeout: 600_000 }) // it packs and installs

const sentrySetup = block('docs/guides/sentry-and-datadog.md', 'Sentry.init')
const sentryHook = `${file('examples/error-handlers/sentry.js')}
  import { startService } from 'verdict'
  await startService({ name: 'stock', database: pool, callers: ['orders'], operations, around })`
const datadogSetup = block('docs/guides/sentry-and-datadog.md', 'tracer.init')

const patience = { timeout: 30_000 }
const shared = new AsyncDisposableStack()
let project: ReturnType<typeof newProject>

beforeAll(async () => {
  using packed = packVerdict()
  project = shared.use(newProject())
  const packages = ['pg', 'undici', 'express@5', '@sentry/node@11', 'dd-trace@5', '@msgpack/msgpack@3']
  const flags = ['--no-audit', '--ignore-scripts']
  await project.run('npm', 'install', ...flags, packed.tarball, ...packages)
})

afterAll(() => shared.disposeAsync())

/** Points both tools at the mock, and turns their other connections off. */
const vendorSettings = (mock: URL) => ({
  SENTRY_DSN: `http://key@${mock.host}/1`,
  DD_TRACE_AGENT_URL: mock.origin,
  DD_DOGSTATSD_PORT: mock.port,
  DD_RUNTIME_METRICS_ENABLED: 'false',
  DD_INSTRUMENTATION_TELEMETRY_ENABLED: 'false',
  DD_REMOTE_CONFIGURATION_ENABLED: 'false',
  DD_CRASHTRACKING_ENABLED: 'false',
})

/** Starts both services, which can connect only to the servers of this test. */
async function startShop(end: AsyncDisposableStack, instrument: string, stock = stockProgram()) {
  const vendor = end.use(await startVendorMock(() => [200, {}]))
  const postgres = end.use(await startPostgres())
  const cluster = end.use(await Cluster.create(['a']))
  await cluster.start()
  writeFileSync(project.path('guard.cjs'), file('test/compatibility/dependencies/only-test-servers.cjs'))
  for (const [name, code] of Object.entries({ instrument, stock, orders: ordersProgram }))
    writeFileSync(project.path(`${name}.mjs`), code)
  const ports = { stock: await freePort(), orders: await freePort() }
  const services: Process[] = []
  for (const [name, port] of Object.entries(ports)) {
    const url = postgres.url.replace(/postgres$/, name)
    await query(postgres, `create database ${name}`)
    await query({ url }, 'create table entries (service text)')
    const nats = await cluster.addressFor(name)
    const environment = {
      ...vendorSettings(new URL(vendor.url)),
      NODE_ENV: 'production',
      PORT: String(port),
      STOCK_URL: `http://127.0.0.1:${ports.stock}`,
      DATABASE_URL: url,
      VERDICT_NATS_URL: nats,
      ALLOWED_PORTS: [vendor.url, url, nats].map((each) => new URL(each).port).join(),
    }
    const command = [process.execPath, '--require=./guard.cjs', '--import=./instrument.mjs', `${name}.mjs`] as const
    services.push(end.use(new Process({ name, command, cwd: project.path('.'), environment, ready: /listens/ })))
  }
  await Promise.all(services.map((service) => service.start()))
  const logged = (text: string) => services.flatMap(({ lines }) => lines.filter((line) => line.includes(text)))
  end.defer(() => expect(logged('Forbidden connection')).toEqual([]))

  /** Sends concurrent orders of different users, checks their outcome, and returns the users. */
  async function order(by: string, does = 'succeed', outcome = 'committed'): Promise<string[]> {
    const users = Array.from({ length: concurrentOrders }, (_, index) => `${by}-${does}-${index}`)
    const headers = { 'content-type': 'application/json', connection: 'close' }
    const replies = users.map(async (user) => {
      const body = JSON.stringify({ user, by, does })
      return (await fetch(`http://127.0.0.1:${ports.orders}/orders`, { method: 'POST', headers, body })).text()
    })
    expect(await Promise.all(replies), logged('').join('\n')).toEqual(users.map(() => outcome))
    await expect.poll(() => logged('ran '), patience).toContain(`ran ${by} ${does}`)
    return users
  }
  return { bodies: vendor.bodies, logged, order }
}

interface Span {
  readonly trace_id: unknown
  readonly name: string
}

/** Sends orders by route and by operation, and waits until each trace has its transaction and both inserts. */
async function expectWholeTraces(order: (by: string) => Promise<unknown>, readSpans: () => Span[]): Promise<void> {
  for (const by of ['route', 'operation']) await order(by)
  const readTraces = () =>
    [...Map.groupBy(readSpans(), (span) => span.trace_id).values()]
      .map((spans) => spans.map(({ name }) => name))
      .filter((names) => names.includes('POST /orders'))
      .map((names) => names.flatMap((name) => /^transaction$|^insert (?:into )?entries/i.exec(name) ?? []).length)
  await expect.poll(readTraces, patience).toEqual(Array.from({ length: 2 * concurrentOrders }, () => 3))
}

interface SentryItem {
  readonly items?: readonly Span[]
  readonly exception?: { readonly values: readonly { readonly value: string }[] }
  readonly user?: { readonly id: string }
}

test('Sentry gets whole traces, and each error with its own user, but no refusals', async () => {
  await using end = new AsyncDisposableStack()
  const { bodies, logged, order } = await startShop(end, sentrySetup, stockProgram(sentryHook))
  const items = () => bodies.flatMap((body) => body.trim().split('\n')).map((line): SentryItem => JSON.parse(line))
  await expectWholeTraces(order, () => items().flatMap((item) => item.items ?? []))

  for (const does of ['refuse', 'refuse-by-class']) {
    await order('route', does, 'http-409')
    await order('operation', does, 'sold-out')
    await order('deferred', does)
  }
  await order('operation', 'pass-on-refusal', 'declined')
  const users = [
    ...(await order('route', 'fail', 'operation-failed')),
    ...(await order('operation', 'fail', 'operation-failed')),
    ...(await order('deferred', 'fail')),
  ]
  const reports = () =>
    items().flatMap(({ exception, user }) => (exception ? `${exception.values.at(-1)?.value} of ${user?.id}` : []))
  await expect.poll(() => reports().toSorted(), patience).toEqual(users.map((user) => `${user} of ${user}`).toSorted())
  expect(logged('SentryPropagator')).toEqual([])
  expect(logged('VERDICT_TELEMETRY_LOST')).toEqual([])
})

interface DatadogSpan extends Span {
  readonly parent_id: bigint | number
  readonly resource: string
  readonly metrics: { readonly _sampling_priority_v1?: number }
}

test('Datadog gets one trace for each order, and no other traces', async () => {
  await using end = new AsyncDisposableStack()
  const { bodies, logged, order } = await startShop(end, datadogSetup)
  const { decode } = createRequire(project.path('package.json'))('@msgpack/msgpack')
  const hasTraces = (body: string): boolean => body.startsWith('\xdd') // a MessagePack array, unlike JSON and metrics
  const spans = (): DatadogSpan[] =>
    bodies.filter(hasTraces).flatMap((body) => decode(Buffer.from(body, 'latin1'), { useBigInt64: true }).flat())
  await expectWholeTraces(order, () => spans().map((span) => ({ ...span, name: span.resource })))

  const roots = spans().filter((span) => !span.parent_id)
  expect(new Set(roots.map((span) => span.resource))).toEqual(new Set(['POST /orders']))
  expect(new Set(spans().map((span) => span.trace_id)).size).toBe(2 * concurrentOrders)
  // The Agent drops spans whose priority is not positive.
  expect(spans().filter(({ metrics }) => Number(metrics._sampling_priority_v1) <= 0)).toEqual([])
  expect(logged('VERDICT_TELEMETRY_LOST')).toEqual([])
})

test.each([
  ['Sentry', sentrySetup, 'enableOpenTelemetrySetup: true'],
  ['Datadog', datadogSetup, 'new tracer.TracerProvider().register()'],
])('without the provider of %s, each service warns once with the missing line', async (_, setup, line) => {
  await using end = new AsyncDisposableStack()
  const { logged, order } = await startShop(end, setup.replace(line, ''))
  await order('route')
  expect(logged('VERDICT_TELEMETRY_LOST')).toEqual([expect.stringContaining(line), expect.stringContaining(line)])
})
