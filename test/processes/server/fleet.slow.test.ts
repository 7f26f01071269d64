import { describe, expect, test } from 'vitest'
import { Cluster } from '../../../infra/servers/cluster.ts'
import type { Member } from '../../../infra/servers/member.ts'
import { whyNoNatsServer } from '../../../infra/servers/nats.ts'
import { until } from '../../../infra/servers/until.ts'
import { verdict } from '../../../infra/servers/verdict.ts'
import { Banks } from './fleet-banks.ts'

async function leaderOf(cluster: Cluster): Promise<Member> {
  return (await until(() => cluster.leader())).member
}

/** Restarts the servers one by one, as `systemctl restart` and a StatefulSet do. */
async function restartAll(cluster: Cluster, secret = cluster.secret): Promise<void> {
  cluster.secret = secret
  for (const server of cluster.members) {
    expect(await server.stop(), server.log.join('\n')).toBe(0)
    server.start()
    await server.ready()
  }
}

async function replicasOf(cluster: Cluster): Promise<readonly (string | undefined)[]> {
  return await Promise.all(cluster.members.map(async (server) => (await server.status()).replica))
}

describe.skipIf(whyNoNatsServer() !== undefined)('servers under load', { timeout: 300_000 }, () => {
  test('three servers form a group, and outlive a killed leader, a wiped volume and a frozen machine', async () => {
    await using cluster = await Cluster.create(['a', 'b', 'c'])
    await using banks = await Banks.create(cluster)
    await cluster.start()
    await banks.deploy()
    const replicas = await replicasOf(cluster)

    const killed = await leaderOf(cluster)
    await killed.kill()
    await banks.commitsContinue()
    killed.start()
    await cluster.ready()
    expect(await replicasOf(cluster)).toEqual(replicas)

    const wiped = await leaderOf(cluster)
    await wiped.kill()
    wiped.wipe()
    wiped.start()
    await cluster.ready()
    await banks.commitsContinue()
    const { replica, voters } = await wiped.status()
    expect(replicas).not.toContain(replica)
    expect(voters?.toSorted()).toEqual(await replicasOf(cluster))

    // Each service is connected to one of the three, so this freezes the server of each service, and the leader.
    for (const frozen of cluster.members) {
      frozen.freeze()
      await banks.commitsContinue()
      frozen.thaw()
      await cluster.ready()
    }
    expect(voters?.toSorted()).toEqual(await replicasOf(cluster))
    await banks.expectBalancedBooks()
  })

  test('a rolling restart and a rotation of the secret fail no transaction', async () => {
    await using cluster = await Cluster.create(['a', 'b', 'c'])
    await using banks = await Banks.create(cluster)
    await cluster.start()
    await banks.deploy()
    const replicas = await replicasOf(cluster)
    const [old, oldToken] = [cluster.secret, await cluster.addressFor('ops', '--role', 'operator')]
    const next = await verdict({ VERDICT_SECRET: old }, 'secret', '--rotate')

    expect(await banks.failuresDuring(() => restartAll(cluster, `${old},${next}`))).toEqual([])
    expect(await banks.failuresDuring(() => banks.deploy())).toEqual([])
    expect(await banks.failuresDuring(() => restartAll(cluster, `${next},${old}`))).toEqual([])
    expect(await banks.failuresDuring(() => restartAll(cluster, next))).toEqual([])

    expect(await replicasOf(cluster)).toEqual(replicas)
    await banks.expectBalancedBooks()
    await expect(verdict({ VERDICT_NATS_URL: oldToken }, 'status')).rejects.toThrow(/token/)
  })

  test('one server grows to three, which then outlive the loss of the first', async () => {
    await using cluster = await Cluster.create(['b'])
    await using banks = await Banks.create(cluster)
    const first = cluster.member('b')
    await cluster.start()
    await banks.deploy()
    const { group } = await first.status()

    // The new server a comes first in the list, so it would found a group if it overlooked the existing one.
    cluster.members = [await cluster.createMember('a'), first, await cluster.createMember('c')]
    expect(await first.stop()).toBe(0)
    await cluster.start()
    await banks.deploy() // the earlier tokens name only the first server
    await first.kill()
    await banks.commitsContinue()

    expect(await cluster.member('a').status()).toMatchObject({ group })
    await banks.expectBalancedBooks()
  })
})
