import { connect, defineParticipant } from 'verdict'
import { memoryResource } from 'verdict/testing'
import { expect, test } from 'vitest'
import { Cluster } from '../../../infra/servers/cluster.ts'
import { whyNoNatsServer } from '../../../infra/servers/nats.ts'
import { until } from '../../../infra/servers/until.ts'

test.skipIf(whyNoNatsServer() !== undefined)(
  'one server forms a group, keeps its decisions after kill -9, and ends together with its NATS',
  async () => {
    await using cluster = await Cluster.create(['a'])
    const server = cluster.member('a')
    await cluster.start()
    const { group } = await server.status()
    const resources = { north: memoryResource({ cents: 0 }), south: memoryResource({ cents: 0 }) }
    await using stack = new AsyncDisposableStack()
    const [north, south] = await Promise.all([cluster.addressFor('north'), cluster.addressFor('south')])
    const define = (name: keyof typeof resources) =>
      defineParticipant({
        name,
        resource: resources[name],
        operations: { add: (cents: number, { table }) => table.add('cents', cents) },
      })
    type Bank = ReturnType<typeof define>
    stack.use(await define('north').serve({ servers: north, onEvent() {} }))
    stack.use(await define('south').serve({ servers: south, onEvent() {} }))
    const client = stack.use(await connect({ owner: 'north', servers: north }))
    const transfer = (id: string) =>
      client.submit([client.call<Bank>('north').add(-1), client.call<Bank>('south').add(1)], { id })
    const first = client.newId()
    await transfer(first)

    await server.kill() // returns when the port of NATS is closed
    await cluster.start()

    expect(await server.status()).toMatchObject({ group })
    const second = client.newId()
    await until(() => transfer(second).then(Boolean, () => false))
    await transfer(first) // its decision is kept, so it does not run again
    await until(() => resources.north.prepared() + resources.south.prepared() === 0)
    expect([resources.north.value('cents'), resources.south.value('cents')]).toEqual([-2, 2])

    // A supervisor restarts both only if the server ends with its NATS.
    process.kill(server.natsPid ?? Number.NaN, 'SIGKILL')
    expect(await server.exited()).toBe(1)
    await server.says(/nats-server has exited/)
  },
)
