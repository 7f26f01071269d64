import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempDisposableSync, readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { jetstreamManager } from '@nats-io/jetstream'
import { connect as connectNats } from '@nats-io/transport-node'
import { connect } from '@verdict/client'
import { type DeferredCallContext, defineParticipant } from '@verdict/participant'
import {
  maxDeferredBytes,
  maxDeferredBytesPerBranch,
  maxDeferredCalls,
  maxDeferredInputBytes,
  maxDeferredPerBranch,
} from '@verdict/protocol'
import { memoryResource, startInProcess } from '@verdict/testing'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { createDatabases } from '../../../infra/examples/example.ts'
import { startConfiguredNats } from '../../../infra/servers/configured-nats.ts'
import { type PostgresServer, startPostgres } from '../../../infra/servers/postgres.ts'
import { ended, lineOf, startOptions } from '../../../infra/servers/process.ts'
import { query } from '../../../infra/servers/query.ts'
import { CronTimes } from '../../../packages/participant/src/outbox/core/cron-times.ts'
import { type Cards, defineCards, defineOrders, type Orders } from './card-service.ts'
import { outputOfExample } from './example.ts'
import { startKafka } from './kafka.ts'
import { root, startDev } from './program.ts'

const schedulesPage = readFileSync(join(root, 'docs/guides/schedules.md'), 'utf8')
const resources = new AsyncDisposableStack()
const patient = { timeout: 30_000 }
let folder: string
let database: PostgresServer
let dev: Awaited<ReturnType<typeof startDev>>

beforeAll(async () => {
  const data = join(root, '.tools', 'data')
  mkdirSync(data, { recursive: true })
  const own = mkdtempDisposableSync(join(data, 'after-commit-'))
  resources.defer(() => own.remove())
  folder = own.path
  const started = await Promise.all([startPostgres(), startDev(own.path)])
  for (const one of started) resources.use(one)
  ;[database, dev] = started
  await query(database, 'create table orders (id serial primary key, sku text, state text)')
  await query(database, 'create table payments (order_id integer, cents integer)')
})

afterAll(() => resources.disposeAsync())

test('the check in cancel.ts is the one that is tested with forged refusals', () => {
  const checkIn = (file: string) =>
    /const isTrusted.*?throw refuse/s.exec(readFileSync(join(root, file), 'utf8'))?.[0].replaceAll(/\s+/g, ' ')
  expect(checkIn('examples/outbox/cancel.ts')).toContain('deferredBy')
  expect(checkIn('packages/testing/test/trusted-refusal.test.ts')).toBe(checkIn('examples/outbox/cancel.ts'))
})

// 1 January 2027 is a Friday.
test.each([
  ['0 3 * * MON', [4, 11, 18, 25]],
  ['0 3 1 * MON', [1, 4, 11, 18, 25]],
  ['0 3 */10 * MON', [1, 4, 11, 18, 21, 25, 31]],
  ['0 3 * * MON#1', [4]],
  ['0 3 1-7 * +MON', [4]],
  ['0 3 L * *', [31]],
  ['0 3 * * FRIL', [29]],
])('the expression %s in the guide to schedules runs on the days %j of January 2027', (cron, days) => {
  expect(schedulesPage).toContain(`| \`${cron}\` |`)
  const times = new CronTimes(`${cron} UTC`)
  const runsOn = (day: number) => times.next(Date.UTC(2027, 0, day)) === Date.UTC(2027, 0, day, 3)
  expect(Array.from({ length: 31 }, (_, index) => index + 1).filter(runsOn)).toEqual(days)
})

test('the limits of deferred calls are those of the protocol', () => {
  const kib = (bytes: number): string => `${bytes / 1024} KiB`
  const mib = `${maxDeferredBytesPerBranch / 1024 ** 2} MiB`
  const each = `${kib(maxDeferredInputBytes)} of arguments each and ${kib(maxDeferredBytes)} in total`
  const words = readFileSync(join(root, 'docs/reference/limits.md'), 'utf8')
  expect(words).toContain(`| ${maxDeferredCalls.toLocaleString('en')} calls, with ${each}`)
  expect(words).toContain(`| ${maxDeferredPerBranch.toLocaleString('en')} calls and ${mib}`)
})

/**
 * Runs `call` as a deferred call, and retries it until it succeeds. `callBudgetMs` is the time limit of one attempt.
 */
async function callAfterCommit(call: (context: DeferredCallContext) => Promise<void>, callBudgetMs = 30_000) {
  let isDone = false
  const sinks = defineParticipant({
    name: 'sinks',
    resource: memoryResource(),
    operations: {
      async call(_: undefined, context): Promise<void> {
        await call(context)
        isDone = true
      },
    },
  })
  await using verdict = await startInProcess()
  await using _serving = await sinks.serve({ world: verdict.world, settings: { callBudgetMs } })
  await using client = await connect<{ sinks: typeof sinks }>({ owner: 'shop', world: verdict.world })
  await client.transaction((tx) => tx.after('sinks').call())
  for (let tries = 1; tries <= 3 && !isDone; tries += 1) await verdict.idle({ upTo: new Date(Date.now() + 60_000) })
  expect(isDone).toBe(true)
}

/**
 * Runs a deferred call twice, by failing the first attempt between its request and the commit. Returns the call's key.
 */
async function callTwice(call: (context: DeferredCallContext) => Promise<void>): Promise<string> {
  const keys: string[] = []
  await callAfterCommit(async (context) => {
    await call(context)
    keys.push(context.key)
    if (keys.length === 1) throw new Error('The process died before the commit.')
  })
  const [key = '', again] = keys
  expect(again).toBe(key)
  return key
}

test('an event is once in the stream, though it was published twice', async () => {
  await using server = await startConfiguredNats(
    `jetstream { store_dir: ${JSON.stringify(join(folder, 'jetstream'))} }`,
  )
  const nats = await connectNats({ port: server.port })
  const { streams } = await jetstreamManager(nats as never) // its types are those of an older client
  await streams.add({ name: 'orders', subjects: ['orders.>'] })
  process.env['NATS_URL'] = `127.0.0.1:${server.port}`
  const { publish } = await import('../../../examples/outbox/publish.ts')
  const key = await callTwice((context) => publish({ subject: 'orders.placed', data: { order: 7 } }, context))
  const { state } = await streams.info('orders')
  expect(state.messages).toBe(1)
  const message = await streams.getMessage('orders', { seq: state.last_seq })
  expect(message?.json()).toEqual({ order: 7 })
  expect(message?.header.get('Nats-Msg-Id')).toBe(key)
  await nats.close()
})

test('a Kafka message has the key of its call, each time', async () => {
  await using kafka = await startKafka('orders')
  process.env['KAFKA_BROKER'] = kafka.broker
  const { produce } = await import('../../../examples/outbox/produce.ts')
  const key = await callTwice((context) => produce({ topic: 'orders', data: { order: 7 } }, context))
  const message = { headers: `idempotency-key=${key}`, value: '{"order":7}' }
  expect(await kafka.read()).toEqual([message, message])
})

/**
 * Starts an HTTP server that responds with the status that `statusOf` returns, or never responds if that is undefined.
 */
async function startHttp(statusOf: (body: unknown, times: number) => number | undefined) {
  const requests: { readonly key: unknown; readonly body: unknown }[] = []
  const server = createServer((request, response) => {
    json(request).then(
      (body) => {
        requests.push({ key: request.headers['idempotency-key'], body })
        const status = statusOf(body, requests.length)
        if (status !== undefined) response.writeHead(status).end()
      },
      () => response.destroy(),
    )
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    requests,
    async [Symbol.asyncDispose]() {
      server.closeAllConnections()
      await new Promise((resolve) => server.close(resolve))
    },
  }
}

test('a webhook that fails, and then does not answer, gets the request again under its key', async () => {
  await using hook = await startHttp((_, times) => [500, undefined, 204][times - 1])
  const { notify } = await import('../../../examples/outbox/notify.ts')
  await callAfterCommit((context) => notify({ url: hook.url, data: { order: 7 } }, context), 500)
  expect(hook.requests).toHaveLength(3)
  expect(new Set(hook.requests.map(({ key }) => key)).size).toBe(1)
  expect(hook.requests[0]).toEqual({ key: expect.stringMatching(/\.1$/), body: { order: 7 } })
})

const stateOf = async (order: unknown) => {
  const paid = `select 'paid' from payments where order_id = orders.id`
  return (await query(database, `select coalesce(state, (${paid})) as state from orders where id = $1`, [order]))[0]
}
const newOrder = async () =>
  (await query<{ id: number }>(database, 'insert into orders default values returning id'))[0]?.id ?? 0

test('an order is paid, or cancelled if the card is declined, also if the provider does not answer at first', async () => {
  const [order, declined] = [await newOrder(), await newOrder()]
  await using provider = await startHttp((_, times) => (times === 1 ? undefined : 200))
  await using refusing = await startHttp(() => 402)
  await using verdict = await startInProcess()
  const { world } = verdict
  await using _cards = await defineCards(database.url).serve({ world, settings: { callBudgetMs: 5_000 } })
  await using _orders = await defineOrders(database.url).serve({ world })
  await using client = await connect<{ cards: Cards; orders: Orders }>({ owner: 'checkout', world })
  const charge = async (id: number, url: string) => {
    process.env['CARDS_URL'] = url
    const otherwise = client.call('orders').cancel({ order: id })
    await client.transaction((tx) => tx.after('cards', { otherwise }).charge({ order: id, cents: 900 }))
    await verdict.idle()
  }
  await charge(declined, refusing.url)
  expect(await stateOf(declined)).toEqual({ state: 'declined' })
  expect(refusing.requests).toHaveLength(1)
  await charge(order, provider.url)
  expect(await stateOf(order)).toEqual({ state: null })
  await verdict.idle({ upTo: new Date(Date.now() + 60_000) })
  expect(await stateOf(order)).toEqual({ state: 'paid' })
  expect(provider.requests).toHaveLength(2)
  expect(provider.requests[1]).toEqual(provider.requests[0])
})

/** Starts a program in a child process, as a reader of the guide would. */
function start(program: string, env: Readonly<Record<string, string>>) {
  const child = spawn(process.execPath, [...startOptions, join(import.meta.dirname, program)], {
    env: { ...process.env, ...dev.setting, DATABASE_URL: database.url, ...env },
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  resources.defer(async () => {
    child.kill()
    await ended(child)
  })
  return child
}

test('a process that is killed between the request and its commit has not charged the card twice', async () => {
  const order = await newOrder()
  const requested = Promise.withResolvers<void>()
  await using provider = await startHttp((_, times) => {
    requested.resolve()
    return times === 1 ? undefined : 200
  })
  process.env['CARDS_URL'] = provider.url
  const service = start('card-service.ts', {})
  await lineOf(service.stdout, /serving/, 'card-service')
  const [servers = ''] = Object.values(dev.setting)
  await using client = await connect<{ cards: Cards }>({ owner: 'shop', servers })
  await client.transaction((tx) => tx.after('cards').charge({ order, cents: 900 }))
  await requested.promise
  service.kill('SIGKILL')
  await query(database, 'update verdict.call set due = now()') // Otherwise another instance would wait for 15 s.
  await using _next = await defineCards(database.url).serve({ servers, settings: { callLookMs: 50 } })
  await vi.waitFor(async () => expect(await stateOf(order)).toEqual({ state: 'paid' }), patient)
  expect(provider.requests).toHaveLength(2)
  expect(provider.requests[1]).toEqual(provider.requests[0])
})

test('the outbox example sends its email again, under the same id, after the mail server has rejected it', async () => {
  const env = { ...dev.setting, ...(await createDatabases('outbox', database)) }
  const output = await outputOfExample('outbox', join(folder, 'example'), env)
  const [, id] = /id (<\S+\.1@example\.com>)$/m.exec(output) ?? []
  expect(output.match(/mail server: .*/g)).toEqual([
    `mail server: rejected "Your order 1" for anna@example.com, id ${id}`,
    `mail server: accepted "Your order 1" for anna@example.com, id ${id}`,
  ])
})

test('the program of the guide to schedules catches up on the latest missed run, once for two instances', async () => {
  await query(database, 'create table closings (due_at timestamptz)')
  const startBooks = () => start('../../../examples/outbox/books.ts', {})
  const first = startBooks()
  await vi.waitFor(async () => expect(await query(database, 'select from verdict.schedule')).not.toEqual([]), patient)
  first.kill()
  await ended(first)
  await query(database, 'truncate closings')
  // Simulates three days of downtime.
  await query(database, "update verdict.schedule set last = last - interval '3 days'")
  const instances = [startBooks(), startBooks()]
  const closings = () => query<{ due_at: Date }>(database, 'select due_at from closings')
  await vi.waitFor(async () => expect(await closings()).not.toEqual([]), patient)
  for (const instance of instances) instance.kill()
  await Promise.all(instances.map((instance) => ended(instance)))
  expect((await closings()).map((row) => row.due_at.toISOString().slice(11))).toEqual(['03:00:00.000Z'])
})
