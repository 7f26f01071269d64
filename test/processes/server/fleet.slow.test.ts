import { describe, expect, test } from 'vitest'
import { whyNoNatsServer } from '../../../infra/servers/nats.ts'
import { until } from '../../../infra/servers/until.ts'
import { verdict } from '../../../infra/servers/verdict.ts'
import { Banks } from './fleet-banks.ts'
import { Fleet, type Machine } from './servers.ts'

async function leaderOf(fleet: Fleet): Promise<Machine> {
  return await until(async () => {
    const statuses = await Promise.all(fleet.servers.map((server) => server.status()))
    return fleet.servers[statuses.findIndex(({ leader, replica }) => leader !== undefined && leader === replica)]
  })
}

/** Restarts the servers one by one, as `systemctl restart` and a StatefulSet do. */
async function restartAll(fleet: Fleet, secret = fleet.secret): Promise<void> {
  fleet.secret = secret
  for (const server of fleet.servers) {
    expect(await server.stop(), server.log.join('\n')).toBe(0)
    server.start()
    await server.ready()
  }
}

async function replicasOf(fleet: Fleet): Promise<readonly (string | undefined)[]> {
  return await Promise.all(fleet.servers.map(async (server) => (await server.status()).replica))
}

describe.skipIf(whyNoNatsServer() !== undefined)('servers under load', { timeout: 300_000 }, () => {
  test('three servers form a group, and outlive a killed leader, a wiped volume and a frozen machine', async () => {
    await using fleet = await Fleet.create('a', 'b', 'c')
    await using banks = await Banks.create(fleet)
    await fleet.start()
    await banks.deploy()
    const replicas = await replicasOf(fleet)

    const killed = await leaderOf(fleet)
    await killed.kill()
    await banks.commitsContinue()
    killed.start()
    await fleet.ready()
    expect(await replicasOf(fleet)).toEqual(replicas)

    const wiped = await leaderOf(fleet)
    await wiped.kill()
    wiped.wipe()
    wiped.start()
    await fleet.ready()
    await banks.commitsContinue()
    const { replica, voters } = await wiped.status()
    expect(replicas).not.toContain(replica)
    expect(voters?.toSorted()).toEqual(await replicasOf(fleet))

    // Each service is connected to one of the three, so this freezes the server of each service, and the leader.
    for (const frozen of fleet.servers) {
      frozen.freeze()
      await banks.commitsContinue()
      frozen.thaw()
      await fleet.ready()
    }
    expect(voters?.toSorted()).toEqual(await replicasOf(fleet))
    await banks.expectBalancedBooks()
  })

  test('a rolling restart and a rotation of the secret fail no transaction', async () => {
    await using fleet = await Fleet.create('a', 'b', 'c')
    await using banks = await Banks.create(fleet)
    await fleet.start()
    await banks.deploy()
    const replicas = await replicasOf(fleet)
    const [old, oldToken] = [fleet.secret, await fleet.token('ops', '--role', 'operator')]
    const next = await verdict({ VERDICT_SECRET: old }, 'secret', '--rotate')

    expect(await banks.failuresDuring(() => restartAll(fleet, `${old},${next}`))).toEqual([])
    expect(await banks.failuresDuring(() => banks.deploy())).toEqual([])
    expect(await banks.failuresDuring(() => restartAll(fleet, `${next},${old}`))).toEqual([])
    expect(await banks.failuresDuring(() => restartAll(fleet, next))).toEqual([])

    expect(await replicasOf(fleet)).toEqual(replicas)
    await banks.expectBalancedBooks()
    await expect(verdict({ VERDICT_NATS_URL: oldToken }, 'status')).rejects.toThrow(/token/)
  })

  test('one server grows to three, which then outlive the loss of the first', async () => {
    await using fleet = await Fleet.create('b')
    await using banks = await Banks.create(fleet)
    const first = fleet.server('b')
    await fleet.start()
    await banks.deploy()
    const { group } = await first.status()

    // The new server a comes first in the list, so it would found a group if it overlooked the existing one.
    fleet.servers = [await fleet.machine('a'), first, await fleet.machine('c')]
    expect(await first.stop()).toBe(0)
    await fleet.start()
    await banks.deploy() // the earlier tokens name only the first server
    await first.kill()
    await banks.commitsContinue()

    expect(await fleet.server('a').status()).toMatchObject({ group })
    await banks.expectBalancedBooks()
  })
})
