// A service that uses its whole capacity, and a caller that loses NATS for a few seconds.

import { once } from 'node:events'
import { type AddressInfo, connect as connectTcp, createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect, defineParticipant } from 'verdict'
import { type LmdbSession, lmdb } from 'verdict/lmdb'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { freePort, startNats, startVerdict, temporaryFolder } from '../surroundings.ts'

const running = new AsyncDisposableStack()
const folder = running.use(temporaryFolder()).path
let servers: string

beforeAll(async () => {
  servers = running.adopt(await startNats(), (nats) => nats.stop()).url
  const flags = ['--servers', servers, '--console-port', String(await freePort()), '--folder', join(folder, 'dev')]
  const started = await startVerdict(['dev', '--json', ...flags], {}, /^\{.*\}$/)
  running.defer(async () => void (await started.stop('SIGINT')))
})

afterAll(() => running.disposeAsync())

function defineStock(name: string, capacity: number) {
  const resource = lmdb({ path: join(folder, name), capacity, durability: 'weak' })
  const put = (key: string, { store }: LmdbSession) => store.put(key, 1)
  return { resource, participant: defineParticipant({ name, resource, operations: { put } }) }
}

type Services = Record<string, ReturnType<typeof defineStock>['participant']>

test.each([8, 64])('%i transactions are open at once in a service of that capacity', async (capacity) => {
  const name = `stock${capacity}`
  const { resource, participant } = defineStock(name, capacity)
  // With these limits, a branch that had to wait for its timeout would outlast the test.
  const [budgetMs, settings] = [600_000, { lockTimeoutMs: 600_000 }]
  await using _serving = await participant.serve({ servers, settings, onEvent: () => undefined })
  await using client = await connect<Services>({ servers, owner: 'orders' })
  const keys = Array.from({ length: capacity }, (_, index) => `key ${index}`)
  const allOpen = Promise.withResolvers<void>()
  let open = 0
  const hold = (key: string) =>
    client.transaction(
      async (tx) => {
        await tx.on(name).put(key)
        if (++open === capacity) allOpen.resolve()
        await allOpen.promise
      },
      { budgetMs },
    )
  await Promise.all(keys.map(hold))
  await expect.poll(() => keys.filter((key) => resource.read(key) === 1)).toEqual(keys)
})

/** Starts a relay to NATS, which closes and refuses all connections for a time. */
async function startRelay() {
  const sockets = new Set<Socket>()
  let isCut = false
  const relay = createServer((near) => {
    if (isCut) return void near.destroy()
    const far = connectTcp(Number(new URL(servers).port), '127.0.0.1')
    for (const socket of [near, far]) sockets.add(socket.on('error', () => undefined))
    near.pipe(far).pipe(near)
  }).listen(0, '127.0.0.1')
  await once(relay, 'listening')
  onTestFinished(() => void relay.close())
  return {
    url: `nats://127.0.0.1:${(relay.address() as AddressInfo).port}`,
    async cutFor(outageMs: number) {
      isCut = true
      for (const socket of sockets) socket.destroy()
      await sleep(outageMs)
      isCut = false
    },
  }
}

test('a transaction commits although its caller loses NATS for more than three seconds', async () => {
  const { resource, participant } = defineStock('patient', 8)
  await using _serving = await participant.serve({ servers, onEvent: () => undefined })
  const relay = await startRelay()
  await using client = await connect<Services>({ servers: relay.url, owner: 'orders' })
  await client.transaction(
    async (tx) => {
      await tx.on('patient').put('before')
      await relay.cutFor(3_500)
      await tx.on('patient').put('after')
    },
    { budgetMs: 60_000 },
  )
  await expect.poll(() => [resource.read('before'), resource.read('after')]).toEqual([1, 1])
})
