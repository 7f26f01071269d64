import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { pipeline } from 'node:stream'
import { connectNats, type NatsStatus } from '@verdict/runtime'
import { expect, test } from 'vitest'
import { startConfiguredNats } from '../../../infra/servers/configured-nats.ts'
import { until } from '../../../infra/servers/until.ts'
import { bytes } from './bus-contract.ts'

/** A server with one user that may subscribe to these subjects, and one that may do anything. */
function allowing(...subjects: readonly string[]): string {
  const permissions = `{ publish: "open.>", subscribe: { allow: ${JSON.stringify(subjects)} } }`
  return `authorization { users: [{ user: bob, password: b, permissions: ${permissions} }, { user: alice, password: a }] }`
}

const describeStatus = (status: NatsStatus): string => {
  if (status.kind === 'error') return status.error.message
  return status.kind === 'restored' ? `restored ${status.subject}` : status.kind
}

test('a permission that is withdrawn and granted again ends no subscription, and is reported once each time', async () => {
  await using nats = await startConfiguredNats(allowing('orders.>', 'other'))
  const statuses: NatsStatus[] = []
  const servers = `127.0.0.1:${nats.port}`
  const onStatus = (status: NatsStatus): void => void statuses.push(status)
  await using bob = await connectNats({ servers, name: 'bob', credentials: { user: 'bob', pass: 'b' }, onStatus })
  await using alice = await connectNats({ servers, name: 'alice', credentials: { user: 'alice', pass: 'a' } })
  const received = { plain: 0, queued: 0, other: 0, refusals: 0 }
  const onRefused = (): void => void received.refusals++
  bob.subscribe('orders.plain', () => void received.plain++, { onRefused })
  bob.subscribe('orders.queued', () => void received.queued++, { queue: 'workers', onRefused })
  const gone = bob.subscribe('orders.gone', () => expect.unreachable(), { onRefused })
  bob.subscribe('other', () => void received.other++, { onRefused })
  await bob.flush()
  const publishToAll = async (): Promise<void> => {
    for (const subject of ['orders.plain', 'orders.queued', 'orders.gone', 'other']) alice.publish(subject, bytes('x'))
    await alice.flush()
    await bob.flush()
  }

  await nats.reconfigure(allowing('other'))
  await until(() => statuses.length === 3)
  expect(statuses.map(describeStatus).toSorted()).toEqual(
    ['gone', 'plain', 'queued'].map(
      (name) => `NATS does not let the user bob subscribe to orders.${name}. Give it this permission.`,
    ),
  )
  gone.unsubscribe()
  await publishToAll()
  expect(received).toEqual({ plain: 0, queued: 0, other: 1, refusals: 3 })

  await nats.reconfigure(allowing('orders.>', 'other'))
  await until(() => statuses.length === 5)
  expect(statuses.slice(3).map(describeStatus).toSorted()).toEqual(['restored orders.plain', 'restored orders.queued'])
  await publishToAll()
  expect(received).toEqual({ plain: 1, queued: 1, other: 2, refusals: 3 })
})

test('a refused subscription is reported before the next flush, and a refused publish once', async () => {
  await using nats = await startConfiguredNats(allowing('open.>'))
  const statuses: NatsStatus[] = []
  await using bob = await connectNats({
    servers: `bob:b@127.0.0.1:${nats.port}`,
    name: 'bob',
    onStatus: (status) => void statuses.push(status),
  })
  const refused: string[] = []
  bob.subscribe('closed', () => {}, { onRefused: ({ message }) => refused.push(message) })
  await bob.flush()
  expect(refused).toEqual(['NATS does not let the user bob subscribe to closed. Give it this permission.'])
  for (let count = 0; count < 3; count++) {
    bob.publish('closed', bytes('x'))
    await bob.flush()
  }
  bob.publish('open.end', bytes('x'))
  await bob.flush()
  await until(() => statuses.length >= 2)
  expect(statuses.map(describeStatus)).toEqual([
    refused[0],
    'NATS does not let the user bob publish on closed. Give it this permission.',
  ])
})

test('a check of permissions reaches no subscriber, and reports all missing ones in one message', async () => {
  await using nats = await startConfiguredNats(allowing('open.>'))
  const servers = `127.0.0.1:${nats.port}`
  await using alice = await connectNats({ servers, name: 'alice', credentials: { user: 'alice', pass: 'a' } })
  const onForeign = (): void => expect.unreachable()
  for (const filter of ['>', 'open.news']) alice.subscribe(filter, () => expect.unreachable(), { onForeign })
  await alice.flush()

  const statuses: NatsStatus[] = []
  const publish = ['open.news', 'open.*.bob', 'closed', 'shut.*']
  const permissions = [{ holder: 'a guest', publish, subscribe: ['open.*', 'news.>'], dispensable: ['closed'] }]
  const onStatus = (status: NatsStatus): void => void statuses.push(status)
  const credentials = { user: 'bob', pass: 'b' }
  await using bob = await connectNats({ servers, name: 'bob', credentials, permissions, onStatus })
  expect(bob.lacking()).toBe(undefined)
  await bob.examine?.()
  const remedy = 'which a guest needs to do. `verdict group permissions` prints what each user needs.'
  expect(statuses.map(describeStatus)).toEqual([
    `NATS does not let the user bob publish on closed, shut.*, nor subscribe to news.>, ${remedy}`,
  ])
  expect(bob.lacking()).toBe(`NATS does not let the user bob publish on shut.*, nor subscribe to news.>, ${remedy}`)
  await alice.flush()
  expect(alice.counters.malformed).toBe(0)
})

test('a granted permission is noticed without further calls', async () => {
  await using nats = await startConfiguredNats(allowing('open.>'))
  const statuses: NatsStatus[] = []
  const permissions = [{ holder: 'a guest', publish: ['closed'], subscribe: [], dispensable: [] }]
  const onStatus = (status: NatsStatus): void => void statuses.push(status)
  await using bob = await connectNats({ servers: `bob:b@127.0.0.1:${nats.port}`, name: 'bob', permissions, onStatus })
  await bob.examine?.()
  expect(bob.lacking()).toContain('publish on closed')
  await nats.reconfigure(allowing('open.>').replace('"open.>"', '">"'))
  await until(() => statuses.map(describeStatus).includes('restored closed'))
  expect(bob.lacking()).toBe(undefined)
})

/** Forwards each connection to the port that `choose` returns for its number, and counts the connections. */
async function startProxy(choose: (number: number) => number | Promise<number>) {
  const counts = { opened: 0, closed: 0 }
  const server = createServer((socket) => {
    void Promise.resolve(choose(counts.opened++)).then((port) =>
      pipeline(socket, connect(port, '127.0.0.1'), socket, () => counts.closed++),
    )
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const servers = `bob:b@127.0.0.1:${(server.address() as AddressInfo).port}`
  return { counts, servers, [Symbol.dispose]: () => void server.close() }
}

const permissive = allowing('>').replace('"open.>"', '">"')

// The race in the server is too short for a test, so a second server stands for the cached refusal.
test('a bus reconnects if only its present connection is refused a subject', async () => {
  await using refusing = await startConfiguredNats(allowing('>'))
  await using nats = await startConfiguredNats(permissive)
  using proxy = await startProxy((number) => (number === 0 ? refusing : nats).port)
  await using bob = await connectNats({ servers: proxy.servers, name: 'bob', onStatus: () => {} })
  let received = 0
  bob.subscribe('closed', () => void received++)
  bob.publish('closed', bytes('x'))
  await until(() => bob.counters.reconnects === 1)
  bob.publish('closed', bytes('x'))
  await until(() => received === 1)
})

test.each(['stays missing', 'is granted during the check'])(
  'a bus keeps its connection if a permission %s',
  async (how) => {
    await using nats = await startConfiguredNats(allowing('>'))
    using proxy = await startProxy(async (number) => {
      if (number === 1 && how !== 'stays missing') await nats.reconfigure(permissive)
      return nats.port
    })
    await using bob = await connectNats({ servers: proxy.servers, name: 'bob', onStatus: () => {} })
    let received = 0
    bob.subscribe('open.news', () => void received++)
    bob.publish('closed', bytes('x'))
    await until(() => proxy.counts.closed > 0)
    for (let sent = 1; sent <= 20; sent++) {
      bob.publish(`closed.${sent}`, bytes('x'))
      bob.publish('open.news', bytes('x'))
      await until(() => received === sent)
    }
    expect(proxy.counts).toEqual({ opened: 2, closed: 1 })
  },
)
