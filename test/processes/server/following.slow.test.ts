import { type Bus, connectNats } from '@verdict/runtime'
import { connectFollowing, eachAddressOf } from '@verdict/runtime/internal'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { Cluster } from '../../../infra/servers/cluster.ts'
import type { Member } from '../../../infra/servers/member.ts'
import { whyNoNatsServer } from '../../../infra/servers/nats.ts'
import { verdict } from '../../../infra/servers/verdict.ts'

// The bus of a service against three real servers on loopback. test/hosts breaks the links between them.

const stack = new AsyncDisposableStack()
afterAll(() => stack.disposeAsync())

describe.skipIf(whyNoNatsServer() !== undefined)('a process with a token of three servers', () => {
  let cluster: Cluster
  let servers: string
  let operator: string

  beforeAll(async () => {
    cluster = stack.use(await Cluster.create(['a', 'b', 'c']))
    ;[servers, operator] = await Promise.all([
      cluster.addressFor('stock'),
      cluster.addressFor('ada', '--role', 'operator'),
      cluster.start(),
    ])
  })

  async function leader(): Promise<Member | undefined> {
    return (await cluster.leader())?.member
  }

  const follower = async (): Promise<Member> =>
    (await leader())?.name === 'a' ? cluster.member('b') : cluster.member('a')

  const arrivesAtLeader = (bus: Bus): Promise<void> =>
    expect.poll(async () => bus.reach?.()?.server === ((await leader())?.name ?? 'no leader')).toBe(true)

  async function connect(): Promise<Bus> {
    const bus = await connectFollowing({ servers, name: 'stock' })
    onTestFinished(() => bus.close())
    return bus
  }

  test('loses no message while it follows transfers of the leadership', async () => {
    const [sender, receiver] = await Promise.all([connect(), connect()])
    const subject = 'verdict.v1.call.stock.instance.stock'
    const received = new Set<string>()
    receiver.subscribe(subject, ({ payload }) => received.add(Buffer.from(payload).toString()))
    await receiver.flush()
    await Promise.all([sender, receiver].map(arrivesAtLeader))
    let sent = 0
    const sending = setInterval(() => sender.publish(subject, Buffer.from(String(sent++))), 2)
    onTestFinished(() => clearInterval(sending))
    for (let transfers = 0; transfers < 3; transfers++) {
      const { replica = '' } = await (await follower()).status()
      await verdict({ VERDICT_NATS_URL: operator }, 'group', 'transfer', replica)
      await Promise.all([sender, receiver].map(arrivesAtLeader))
    }
    clearInterval(sending)
    await expect.poll(() => received.size).toBe(sent)
  })

  test('may not publish a beacon', async () => {
    await using bus = await connectNats({ servers, name: 'stock', onStatus: () => undefined })
    bus.publish('_leader.99.a', new Uint8Array())
    expect(await bus.refusalOf?.(['_leader.99.a'])).toMatchObject({ code: 'may-not-publish' })
  })

  test('can connect to each address alone', async () => {
    const addresses = eachAddressOf({ servers })
    expect(addresses.map(({ address }) => address)).toEqual(cluster.members.map(({ port }) => `127.0.0.1:${port}`))
    await using bus = await connectNats({ ...addresses[2]?.access, name: 'stock' })
    expect(bus.address).toBe(`verdict://${addresses[2]?.address}`)
  })

  test('leaves a leader that hangs, and reports that it cannot reach it', async () => {
    const bus = await connect()
    await arrivesAtLeader(bus)
    const hanging = cluster.member(bus.reach?.()?.server ?? '')
    hanging.freeze()
    onTestFinished(() => hanging.thaw())
    await expect
      .poll(() => bus.reach?.())
      .toEqual({
        server: expect.not.stringMatching(`^${hanging.name}$`),
        hearsLeader: true,
        reached: cluster.members.flatMap(({ name }) => (name === hanging.name ? [] : name)),
        unreachable: [`127.0.0.1:${hanging.port}`],
        authorities: [expect.stringMatching(/^[0-9a-f]{8}$/)],
      })
    // Only client connections (`cid`) count, because the handshake of a route (`rid`) to the hanging server times out.
    for (const server of cluster.members)
      if (server !== hanging) expect(server.said(/cid:\d+ - TLS handshake/)).toBeUndefined()
  })
})
