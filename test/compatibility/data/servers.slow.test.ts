// Starts today's `verdict server` on the recorded volumes of each release, with the secret and the tokens of that
// release.

import { existsSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { type Contract, connect } from 'verdict'
import type { GroupStatus } from 'verdict/cli'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { Cluster } from '../../../infra/servers/cluster.ts'
import { whyNoNatsServer } from '../../../infra/servers/nats.ts'
import { verdict } from '../../../infra/servers/verdict.ts'
import { confirmed } from './backed-up-shop.ts'
import { Recording } from './recording.ts'
import { type Bank, type RecordedServers, serveBank, serverNames, storeNames, transfer } from './served-bank.ts'

const recordings = Recording.all().filter((each) => each.has('servers.json'))

test('the servers of at least one release are recorded', () => {
  expect(recordings).not.toEqual([])
})

describe.skipIf(whyNoNatsServer() !== undefined).each(recordings)('the servers of $version', (recording) => {
  const recorded = recording.readJson<RecordedServers>('servers.json')
  const cluster = new Cluster()
  const store = (name: string): string => join(cluster.folder, name)

  /** A recorded token with the ports of this run. The addresses are not signed. */
  function token(role: keyof RecordedServers['tokens']): string {
    const addresses = cluster.members.map(({ port }) => `127.0.0.1:${port}`)
    return recorded.tokens[role].replace(/@[\d.:,]+/, `@${addresses.join()}`)
  }

  beforeAll(async () => {
    cluster.secret = recorded.secret
    cluster.members = await Promise.all(serverNames.map((name) => cluster.createMember(name)))
    for (const { name, data } of cluster.members) recording.restoreFolder(`servers/${name}`, data)
    for (const name of storeNames) {
      mkdirSync(store(name))
      recording.restoreStore(`servers/${name}`, store(name))
    }
    await cluster.start()
  })
  afterAll(() => cluster[Symbol.asyncDispose]())

  test('run the same replicas of the same group, and set no store aside', async () => {
    const statuses = await Promise.all(cluster.members.map((server) => server.status()))
    expect(statuses).toMatchObject(recorded.replicas.map((replica) => ({ group: recorded.group, replica })))
    expect(cluster.members.filter(({ data }) => existsSync(join(data, 'set-aside')))).toEqual([])
  })

  test('still refuse the store that a service has left', async () => {
    await using end = new AsyncDisposableStack()
    await expect(serveBank('north', store('north-left'), token('service'), end)).rejects.toMatchObject({
      code: 'other-store',
      message: expect.stringContaining('verdict store back'),
    })
  })

  test.runIf(recording.isAtLeast('0.10.0'))('remember the last move, and so recognise its repeat', async () => {
    const unconfirmed = confirmed.filter((word) => word !== '--yes')
    const repeat = verdict({ VERDICT_NATS_URL: token('operator') }, 'store', 'moved', 'north', ...unconfirmed)
    await expect(repeat).rejects.toThrow('north has already moved')
  })

  test('keep outcomes and settings, and commit with the tokens of a service, a participant and a client', async () => {
    await using end = new AsyncDisposableStack()
    const north = await serveBank('north', store('north'), token('service'), end)
    const south = await serveBank('south', store('south'), token('participant'), end)
    const client = end.use(await connect({ owner: 'shop', servers: token('client') }))
    expect(await client.look(recorded.id)).toMatchObject({ outcome: 'committed' })
    expect(await client.setting('rate').get()).toMatchObject({ value: recorded.rate })

    await transfer(client, recorded.id) // does not run again
    await transfer(client, client.newId())
    await expect.poll(() => [north.read('cents'), south.read('cents')]).toEqual([-2, 2])
  })

  test('let a token that was made with --calls call only the listed service', async () => {
    await using end = new AsyncDisposableStack()
    await serveBank('north', store('north'), token('service'), end)
    await serveBank('south', store('south'), token('participant'), end)
    const kiosk = end.use(await connect({ owner: 'kiosk', servers: token('restricted') }))
    const call = (name: string) => kiosk.transaction((tx) => tx.on<Contract<Bank>>(name).add(0))
    await call('south')
    await expect(call('north')).rejects.toThrow(/permission|token/i)
  })

  test.each(['tool', 'operator'] as const)('report their status to the token of the role %s', async (role) => {
    const status = JSON.parse(await verdict({ VERDICT_NATS_URL: token(role) }, 'status', '--json')) as GroupStatus
    expect(status).toMatchObject({ group: recorded.group })
  })
})
