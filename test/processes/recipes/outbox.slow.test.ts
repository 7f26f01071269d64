import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { Row } from '../../../infra/servers/fixture.ts'
import { freePorts } from '../../../infra/servers/port.ts'
import { query } from '../../../infra/servers/query.ts'
import { type KafkaServer, startKafka } from '../readme/kafka.ts'
import { advice, block, file } from './harness/manual.ts'
import { expectRowsAsReported, testRecipes } from './harness/recipes.ts'
import { awaitCalls, moduleOf, serveHandlers } from './outbox/programs.ts'
import { HttpReceiver, type Stream, startStream } from './outbox/receivers.ts'

/** Longer than a NATS client tries to reconnect by default. */
const longOutageMs = 30_000

const webhook = new HttpReceiver()
let stream: Stream
let kafka: KafkaServer

const microservices = moduleOf('packages/nestjs', '@nestjs/microservices')
const [service = '', transaction = ''] = file('examples/outbox/orders.ts').split(/(?=await verdict\.tr)/)

const operations = `operations: {
  notify, notifyOnce: notify, publish, produce,
  ...({ ${block('docs/guides/outbox.md', 'remind: sendReminder')} }).operations,
  async emit(order) { ${advice('docs/guides/nestjs.md', "await lastValueFrom(client.emit('placed', order))")} },
  async step({ order, step }, { after }) {
    await pool.query('insert into steps (order_id, step, tenant) values ($1, $2, $3)', [order, step, tenant.getStore()])
    if (step === 1) after('orders').step({ order, step: 2 })
  },`

const furtherCalls = `
  const data = { order: rows[0].id }
  tx.after('orders').notify({ url: process.env.WEBHOOK_URL, data })
  tx.after('orders').publish({ subject: 'orders.placed', data })
  tx.after('orders').produce({ topic: 'orders', data })
  tx.after('orders').step({ ...data, step: 1 })`

const orders = `
import { AsyncLocalStorage } from 'node:async_hooks'
import { lastValueFrom } from 'rxjs'
import { ClientTCP } from ${microservices}
import { publish } from ${moduleOf('examples/outbox', './publish.ts')}
import { produce } from ${moduleOf('examples/outbox', './produce.ts')}
${file('examples/outbox/notify.ts')}
const client = new ClientTCP({ host: '127.0.0.1', port: Number(process.env.EVENTS_PORT) })
const tenant = new AsyncLocalStorage()
const sendReminder = notify
${service
  .replace("'nodemailer'", moduleOf('examples/outbox', 'nodemailer'))
  .replace('operations: {', () => operations)
  .replace('outbox: {', `$& notifyOnce: { ${advice('docs/guides/outbox.md', 'attempts: 1')} },`)}
const handlers = {
  order: ({ sku }) => tenant.run('acme', async () => {
    await pool.query('select 1') // This leaves an idle connection in the pool, as other routes would.
    ${transaction.replace(`('mug') returning id")`, () => `($1) returning id", [sku]) ${furtherCalls}`)}
  }),
  defer: ({ operation, input }) => verdict.transaction((tx) => tx.after('orders')[operation](input)),
  delay: ({ to, order, at }) => verdict.transaction((tx) => {
    const deliveryDate = new Date(at)
    ${block('docs/guides/outbox.md', 'delayMs')}
  }),
}
${serveHandlers}`

/** Prints the emails and the events of Nest that it receives. */
const inbox = `
import { text } from 'node:stream/consumers'
import { ServerTCP } from ${microservices}
import { SMTPServer } from ${moduleOf('examples/outbox', 'smtp-server')}
const onData = async (mail, _, reply) => reply(console.log(JSON.stringify(await text(mail))))
const events = new ServerTCP({ host: '127.0.0.1', port: Number(process.env.EVENTS_PORT) })
events.addHandler('placed', async (order) => console.log('placed', order), true)
new SMTPServer({ authOptional: true, disableReverseLookup: true, disabledCommands: ['STARTTLS'], onData })
  .listen(Number(new URL(process.env.SMTP_URL).port), '127.0.0.1', () => events.listen(() => console.log('listens')))`

const schema = `${file('examples/outbox/orders.sql')}
  create table steps (id serial, order_id int, step int, tenant text);
  create table order_states (id int primary key, state text, version int)`

const running = testRecipes(
  {
    databases: { orders: { schema } },
    services: { inbox: { code: inbox }, orders: { code: orders } },
    async setUp(end) {
      stream = await startStream(end)
      kafka = end.use(await startKafka('orders'))
      return {
        NATS_URL: stream.url,
        KAFKA_BROKER: kafka.broker,
        WEBHOOK_URL: await webhook.start(end),
        SMTP_URL: `smtp://127.0.0.1:${await freePorts()}`,
        EVENTS_PORT: `${await freePorts()}`,
      }
    },
  },
  [
    {
      promise: 'exactly the committed orders get their email, webhook, events and steps, each under one key',
      writes: ['orders'],
      // A fault must meet the commit of the order, and not that of an earlier call.
      prepare: ({ system }) => awaitCalls(system, 'orders'),
      request: ({ system, round }) => system.post('orders', '/order', { sku: `${round}` }),
      async check(result) {
        await awaitCalls(result.system, 'orders')
        expectRowsAsReported(result, (await ask(`select from orders where sku = '${result.round}'`)).length)
        const committed = ordersIn(await ask('select id as "order" from orders'))
        const records = new Map((await kafka.read()).map(({ headers, value }) => [headers, JSON.parse(value)]))
        await expect.poll(() => ordersIn(emails())).toEqual(committed)
        expect(ordersIn(webhook.accepted)).toEqual(committed)
        expect(ordersIn(await stream.read())).toEqual(committed)
        expect(ordersIn([...records.values()])).toEqual(committed)
        advice('docs/guides/outbox.md', 'let each step defer the next one')
        advice('docs/guides/outbox.md', "does not inherit the request's `AsyncLocalStorage`")
        expect(await ask('select order_id as "order", step, tenant from steps order by order_id, id')).toEqual(
          committed.flatMap((order) => [1, 2].map((step) => ({ order, step, tenant: null }))),
        )
      },
    },
  ],
)

function ask(text: string): Promise<Row[]> {
  return running().database('orders').query(text)
}

function ordersIn(rows: readonly Row[]): number[] {
  return rows.map(({ order }) => Number(order)).toSorted((a, b) => a - b)
}

/** The received emails, one for each message id. */
function emails(): Row[] {
  const { lines } = running().service('inbox')
  const mails = lines.filter((line) => line.includes('Your order'))
  const byId = new Map(mails.map((mail) => [/Message-ID:.*?<(.*?)>/.exec(mail)?.[1], mail]))
  return [...byId.values()].map((mail) => ({ order: Number(/Your order (\d+)/.exec(mail)?.[1]) }))
}

async function defer(operation: string, input: unknown): Promise<void> {
  expect(await running().post('orders', '/defer', { operation, input })).toMatchObject({ status: 201 })
}

test.each([301, 302, 303])('a webhook that redirects with %i gets its event in a retry', async (status) => {
  webhook.next.push(status)
  await defer('notify', { url: webhook.url, data: { status } })
  await awaitCalls(running(), 'orders')
  expect(webhook.accepted).toContainEqual({ status })
})

test('a failed webhook keeps the secret in its URL out of the log', async () => {
  webhook.next.push(418)
  await defer('notify', { url: `${webhook.url}?token=secret`, data: {} })
  await awaitCalls(running(), 'orders')
  expect(
    await running()
      .service('orders')
      .line(/status 418/),
  ).not.toContain('secret')
})

test('a call to the old name of a renamed operation runs', async () => {
  await defer('remind', { url: webhook.url, data: { name: 'old' } })
  await expect.poll(() => webhook.accepted).toContainEqual({ name: 'old' })
})

test('a consumer that compares versions keeps the last state, although an earlier event arrives later', async () => {
  const overtaken = Promise.withResolvers<number>()
  const events = () => webhook.accepted.filter((event) => 'version' in event)
  webhook.next.push(() => overtaken.promise)
  await defer('notify', { url: webhook.url, data: { state: 'placed', version: 1 } })
  await expect.poll(() => webhook.next).toEqual([])
  await defer('notify', { url: webhook.url, data: { state: 'cancelled', version: 2 } })
  await expect.poll(events).toHaveLength(1)
  overtaken.resolve(503)
  await expect.poll(events).toMatchObject([{ state: 'cancelled' }, { state: 'placed' }])

  const upsert = block('docs/guides/outbox.md', 'order_states')
  const consume = (id: number, { state, version }: Row) =>
    query(running().database('orders'), upsert, [id, state, version])
  for (const event of events()) await consume(1, event)
  for (const event of events().toReversed()) await consume(2, event)
  await Promise.all([...events(), ...events()].map((event) => consume(3, event)))
  expect(await ask('select distinct state from order_states')).toEqual([{ state: 'cancelled' }])
})

test('an event of ClientProxy arrives although its receiver was down', async () => {
  const receiver = running().service('inbox')
  await receiver.kill()
  await defer('emit', 7)
  await expect.poll(() => running().service('orders').lines.join()).toContain('failed: orders.emit')
  await receiver.start()
  await expect.poll(() => receiver.lines).toContain('placed 7')
})

test('publish.ts works again after a long outage of its broker', async () => {
  await defer('publish', { subject: 'orders.placed', data: { outage: 'before' } })
  await awaitCalls(running(), 'orders')
  await stream.server.stop()
  await sleep(longOutageMs)
  await defer('publish', { subject: 'orders.placed', data: { outage: 'long' } })
  await stream.server.start()
  await expect.poll(() => stream.read(), { interval: 500 }).toContainEqual({ outage: 'long' })
})

test('a service with publish.ts starts while its broker is down', async () => {
  await Promise.all([stream.server.stop(), running().service('orders').terminate()])
  await running().service('orders').start()
  await defer('publish', { subject: 'orders.placed', data: { outage: 'at startup' } })
  await running()
    .service('orders')
    .line(/orders\.publish/)
  await stream.server.start()
  await expect.poll(() => stream.read(), { interval: 500 }).toContainEqual({ outage: 'at startup' })
})

test('delayed calls keep their times through a crash of the database', async () => {
  await awaitCalls(running(), 'orders')
  const at = Date.now() + 8000
  await running().post('orders', '/delay', { to: 'anna@example.com', order: 9999, at })
  await running().database('orders').restart()
  await expect.poll(emails).toContainEqual({ order: 9999 })
  expect(Date.now()).toBeGreaterThanOrEqual(at)
  expect(
    await ask(
      "delete from verdict.call where due > now() + interval '23 hours' and participant <> '(received)' returning key",
    ),
  ).toHaveLength(1)
})

test('a call with one attempt is not repeated after its database crashed during the request', async () => {
  webhook.next.push(() =>
    running()
      .database('orders')
      .restart()
      .then(() => 200),
  )
  await defer('notifyOnce', { url: webhook.url, data: { once: true } })
  await running()
    .service('orders')
    .line(/a deferred call, permanently/)
  expect(webhook.requests.filter(({ body }) => 'once' in body)).toHaveLength(1)
})
