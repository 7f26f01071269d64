/**
 * Call chains on a NATS server whose users `verdict group permissions` has printed. Every service and client has its
 * own login.
 */

import { once } from 'node:events'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect, type Verdict } from '@verdict/client'
import { makeManifest } from '@verdict/coordinator'
import { joinHttp } from '@verdict/http'
import { currentSession, defineParticipant, type ParticipantEvent } from '@verdict/participant'
import { type CallResult, decodePacket, encodePacket, encodePayload } from '@verdict/protocol'
import type { ReplicaId } from '@verdict/raft'
import { connectNats, systemClock, systemRandom } from '@verdict/runtime'
import { memoryDatabase, memoryResource } from '@verdict/testing'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { startConfiguredNats } from '../../../infra/servers/configured-nats.ts'
import { whyNoNatsServer } from '../../../infra/servers/nats.ts'
import { until } from '../../../infra/servers/until.ts'
import { verdictUnder } from '../../../packages/cli/test/replica/replica.ts'
import { startMemoryReplica } from '../../../packages/testing/test/memory-replica.ts'

// `orders` may call both services. NATS lets `kiosk` call only stock. NATS lets `desk` call both, but ledger does not
// list it.
const names = [
  ...['--participants', 'stock,ledger', '--clients', 'orders,kiosk,desk'],
  ...['--calls', 'orders=stock,ledger', '--calls', 'kiosk=stock'],
]
const owners = ['orders', 'kiosk', 'desk'] as const

const databases = { stock: memoryDatabase(), ledger: memoryDatabase() }
const resources = { stock: memoryResource(databases.stock), ledger: memoryResource(databases.ledger) }
const urls = { stock: '', ledger: '' }
const events: ParticipantEvent[] = []
const warnings: Error[] = []
/** `ledger.book` returns after this. */
let held: Promise<void> | undefined

/** Adds 1 to the key that the path names, and then passes the request on to the next service. */
function route(name: keyof typeof resources, next?: keyof typeof urls): RequestListener {
  const handle = async (path: string): Promise<string> => {
    await currentSession(resources[name]).table.add(path.slice(1), 1)
    return next === undefined ? name : await post(urls[next] + path)
  }
  return (request, response) =>
    void handle(`${request.url}`).then(
      (text) => response.end(text),
      () => response.writeHead(500).end(),
    )
}

const servers = { stock: createServer(route('stock', 'ledger')), ledger: createServer(route('ledger')) }

const post = async (url: string): Promise<string> => (await fetch(url, { method: 'POST' })).text()

const ledger = defineParticipant({
  name: 'ledger',
  resource: resources.ledger,
  http: { server: servers.ledger, routes: ['* /*'] },
  callers: ['orders', 'kiosk', 'stock'],
  operations: {
    book: async (key: string, { table, caller, owner }) => {
      await table.add(key, 1)
      await held
      return `${caller} for ${owner}`
    },
  },
})
type Ledger = typeof ledger

const stock = defineParticipant({
  name: 'stock',
  resource: resources.stock,
  http: { server: servers.stock, routes: ['* /*'] },
  callers: owners,
  operations: {
    take: (key: string, { table }) => table.add(key, 1),
    reserve: async (key: string, { table, on }) => {
      await table.add(key, 1)
      return await on<Ledger>('ledger').book(key)
    },
  },
})
type Stock = typeof stock

const chains = {
  operations: (client: Verdict, key: string) => client.transaction((tx) => tx.on<Stock>('stock').reserve(key)),
  HTTP: (client: Verdict, key: string) => client.transaction(() => post(`${urls.stock}/${key}`)),
}
const kinds = ['operations', 'HTTP'] as const

/**
 * Waits until no branch is left, well before the time limit of a transaction would end it, and returns the values of a
 * key.
 */
async function settled(key: string): Promise<unknown[]> {
  const all = Object.values(databases)
  await until(() => all.every((each) => each.locks().length + each.prepared().length === 0), 8_000)
  return all.map((each) => each.value(key))
}

describe.skipIf(whyNoNatsServer() !== undefined)('with restricted NATS users', () => {
  const end = new AsyncDisposableStack()
  const clients = {} as Record<(typeof owners)[number], Verdict>
  let port: number
  const login = (user: string): string => `nats://${user}:secret-of-${user}@127.0.0.1:${port}`

  beforeAll(async () => {
    const replica = 'n1' as ReplicaId
    const manifest = makeManifest('main', [replica], systemRandom)
    using folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-chain-'))
    const file = join(folder.path, 'manifest.json')
    writeFileSync(file, JSON.stringify(manifest))
    const { out } = await verdictUnder({}, 'group', 'permissions', '--manifest', file, '--replicas', replica, ...names)
    const configuration = out.replaceAll(/user: "(.*)"\n +password: \$\w+/g, 'user: "$1", password: "secret-of-$1"')
    port = end.use(await startConfiguredNats(configuration)).port

    const bus = end.use(await connectNats({ servers: login('main-n1'), name: replica }))
    const world = { clock: systemClock, random: systemRandom, bus }
    const coordinator = await startMemoryReplica(world, {
      manifest,
      raft: { heartbeatMs: 20, electionTimeoutMinMs: 50, electionTimeoutMaxMs: 100 },
    })
    end.defer(() => coordinator.stop())

    const services = { stock, ledger }
    for (const name of ['stock', 'ledger'] as const) {
      const network = end.use(servers[name])
      await once(network.listen(0, '127.0.0.1'), 'listening')
      urls[name] = `http://127.0.0.1:${(network.address() as AddressInfo).port}`
      end.use(await services[name].serve({ servers: login(name), onEvent: (event) => void events.push(event) }))
    }
    joinHttp(urls)
    process.on('warning', (warning) => warnings.push(warning))
    for (const owner of owners) clients[owner] = end.use(await connect({ servers: login(owner), owner }))
  })
  afterAll(() => end.disposeAsync())

  test.each([
    ['operations', 'stock for orders'],
    ['HTTP', 'ledger'],
  ] as const)('a chain of %s commits, although the middle service has no client role', async (kind, value) => {
    expect(await chains[kind](clients.orders, `commit-${kind}`)).toMatchObject({ value })
    expect(await settled(`commit-${kind}`)).toEqual([1, 1])
    expect(events.filter((event) => event.kind === 'failed')).toEqual([])
  })

  test('a client that is restricted with --calls does not warn of missing permissions when it connects', async () => {
    await clients.kiosk.transaction((tx) => tx.on<Stock>('stock').take('kiosk')) // NATS has answered the check by then
    expect(warnings).toEqual([])
  })

  test('the services of a chain release their locks when its owner is gone, with no further permission', async () => {
    await using bus = await connectNats({ servers: login('orders'), name: 'killed' })
    const publish = vi.spyOn(bus, 'publish')
    const client = await connect({ world: { clock: systemClock, random: systemRandom, bus }, owner: 'orders' })
    const never = new Promise<void>(() => {})
    client
      .transaction(
        (tx) =>
          tx
            .on<Stock>('stock')
            .reserve('gone')
            .then(() => never),
        { budgetMs: 60_000 },
      )
      .catch(() => undefined)
    const hasReplied = (): boolean =>
      publish.mock.calls.some(
        ([to, payload]) => to.includes('.ledger.') && decodePacket(payload).message.type === 'present',
      )
    await until(hasReplied)
    await bus.close()
    expect(await settled('gone')).toEqual([undefined, undefined])
    expect([warnings, events.filter(({ kind }) => kind === 'rejected')]).toEqual([[], []])
  })

  test.each(kinds)('a chain of %s aborts with the subject that its owner may not publish on', async (kind) => {
    const subject = kind === 'HTTP' ? 'ledger.all.kiosk' : 'ledger.kiosk' // a request first asks all instances
    const message = expect.stringContaining(`NATS does not let the user kiosk publish on verdict.v1.call.${subject}`)
    const begunAtMs = performance.now()
    await expect(chains[kind](clients.kiosk, `nats-${kind}`)).rejects.toMatchObject({
      reason: { code: 'unreachable', message },
    })
    expect(performance.now() - begunAtMs).toBeLessThan(4_000) // the time that a call waits for an instance
    expect(await settled(`nats-${kind}`)).toEqual([undefined, undefined])
  })

  test.each(kinds)('a chain of %s aborts if the last service lists the caller, but not the owner', async (kind) => {
    const message = expect.stringContaining('ledger does not accept calls from desk, which has begun the transaction')
    await expect(chains[kind](clients.desk, `owner-${kind}`)).rejects.toMatchObject({
      reason: { code: 'call-not-allowed', participant: 'ledger', message },
    })
    expect(await settled(`owner-${kind}`)).toEqual([undefined, undefined])
  })

  test('submit is restricted by callers, and not by --calls, because the coordinator group delivers its calls', async () => {
    const submit = (client: Verdict, key: string) =>
      client.submit([client.call<Stock>('stock').take(key), client.call<Ledger>('ledger').book(key)])
    await submit(clients.kiosk, 'listed')
    expect(await settled('listed')).toEqual([1, 1])
    await expect(submit(clients.desk, 'unlisted')).rejects.toMatchObject({ reason: { code: 'call-not-allowed' } })
    expect(await settled('unlisted')).toEqual([undefined, undefined])
  })

  test.each(['stock', 'desk'])('the user %s cannot connect as another owner', async (user) => {
    await expect(connect({ servers: login(user), owner: 'orders' })).rejects.toMatchObject({
      code: expect.stringMatching(/^may-not-(listen|publish)$/),
    })
  })

  test('only the owner of a transaction can send the result of a delegated call', async () => {
    // The owner's login shows the test the token of the branch, so that only the sender of the results below is wrong.
    await using observer = await connectNats({ servers: login('orders'), name: 'observer' })
    const delegation = Promise.withResolvers<CallResult>()
    observer.subscribe('verdict.v1.ans.orders.>', ({ payload }) => {
      const { message } = decodePacket(payload)
      if (message.type === 'result' && message.result.kind === 'relay') delegation.resolve(message)
    })
    await observer.flush()
    const hold = Promise.withResolvers<void>()
    held = hold.promise
    const running = chains.operations(clients.orders, 'relayed')
    const { id, n, instance, token = expect.unreachable() } = await delegation.promise
    const result = { kind: 'value', value: encodePayload('not from ledger', 'The value') } as const
    const packet = encodePacket({ request: 0, message: { type: 'relayed', id, token, n, k: 1, result } })

    const subjectOf = (owner: string): string => `verdict.v1.call.stock.${instance}.${owner}`
    for (const user of ['ledger', 'desk']) {
      const onStatus = vi.fn()
      await using bus = await connectNats({ servers: login(user), name: user, onStatus })
      bus.publish(subjectOf('orders'), packet)
      const error = expect.objectContaining({ message: expect.stringContaining(`publish on ${subjectOf('orders')}`) })
      await vi.waitFor(() => expect(onStatus).toHaveBeenCalledWith({ kind: 'error', error }))
    }
    await using desk = await connectNats({ servers: login('desk'), name: 'desk' })
    desk.publish(subjectOf('desk'), packet)
    const rejected = await until(() => events.find(({ kind }) => kind === 'rejected'))
    expect(rejected).toMatchObject({ sender: 'desk', why: 'the transaction belongs to another owner' })

    hold.resolve()
    expect(await running).toMatchObject({ value: 'stock for orders' })
    expect(await settled('relayed')).toEqual([1, 1])
  })
})
