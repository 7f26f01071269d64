import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connectNats, type NatsStatus } from '@verdict/runtime'
import { afterAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { type ConfiguredNats, startConfiguredNats } from '../../../infra/servers/configured-nats.ts'
import { makeCertificates } from '../../../infra/servers/nats-keys.ts'
import { freePort } from '../../../infra/servers/port.ts'
import { accessOf, openConnection } from '../src/nats/bus.ts'
import { discoverCluster } from '../src/nats/discover-cluster.ts'
import { readAnnouncedServers } from '../src/nats/greeting.ts'

const folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-nats-cluster-'))
afterAll(() => folder.remove())
const { ca, server } = makeCertificates(folder.path, 'DNS:localhost')

let seed: string
let first: ConfiguredNats
let second: ConfiguredNats

async function start(cluster = `listen: "127.0.0.1:-1", routes: ["nats://${seed}"]`): Promise<ConfiguredNats> {
  const nats = await startConfiguredNats(
    `tls { cert_file: "${server.cert}", key_file: "${server.key}", timeout: 10 }\ncluster { name: own, ${cluster} }`,
  )
  onTestFinished(async () => await nats[Symbol.asyncDispose]())
  return nats
}

const announced = () => readAnnouncedServers(`nats://127.0.0.1:${first.port}`, { limitMs: 10_000 })
const oneAddress = () => ({ servers: `tls://localhost:${first.port}`, tls: { caFile: ca } })

beforeEach(async () => {
  seed = `127.0.0.1:${await freePort()}`
  first = await start(`listen: "${seed}"`)
  second = await start()
  await expect.poll(announced).toHaveLength(2)
})

test('a TLS connection with one address moves to another server of the cluster', async () => {
  const statuses: NatsStatus[] = []
  const bus = await connectNats({ ...oneAddress(), name: 'stock', onStatus: (status) => statuses.push(status) })
  onTestFinished(() => bus.close())
  await bus.flush()
  await first.kill()
  await expect
    .poll(() => statuses)
    .toMatchObject([{ kind: 'disconnected' }, { kind: 'reconnected', server: `127.0.0.1:${second.port}` }])
})

test('a discovered server is forgotten once another has replaced it', async () => {
  const access = accessOf(oneAddress())
  const connection = await openConnection(access, 'stock')
  onTestFinished(() => connection.close())
  await discoverCluster(connection, access, vi.fn())
  await second.kill()
  await expect.poll(announced).toHaveLength(1)
  const third = await start()
  await expect
    .poll(() => new Set(connection.getServers().map(({ port }) => port)))
    .toEqual(new Set([first.port, third.port]))
})

test('with the public authorities, addresses that arrived before TLS cause a warning and are not used', async ({
  skip,
}) => {
  const connection = await openConnection(accessOf(oneAddress()), 'stock')
  onTestFinished(() => connection.close())
  skip(Number(connection.info?.version.split('.')[1]) >= 12, 'This server repeats the addresses over TLS.')
  const warn = vi.fn()
  await discoverCluster(connection, accessOf({ ...oneAddress(), tls: {} }), warn)
  expect(warn.mock.calls).toMatchObject([[{ message: expect.stringContaining('List all servers') }]])
  expect(connection.getServers()).toHaveLength(1)
})
