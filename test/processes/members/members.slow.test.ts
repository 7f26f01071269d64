import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { ChangedGroup, GroupStatus } from '@verdict/cli'
import { expect, test, vi } from 'vitest'
import { verdict } from '../../../packages/cli/test/replica/replica.ts'
import { documentedCommands } from '../end-to-end/documented-commands.ts'
import { Load } from './load.ts'
import { OperatedCluster } from './operated-cluster.ts'

const patience = { interval: 100 }
const timeout = 120_000 // it starts up to five processes, beside others

/** More transfers go through. */
async function goesOn(load: Load): Promise<void> {
  const before = load.committed
  await vi.waitFor(() => expect(load.committed).toBeGreaterThan(before + 8), patience)
}

test('a lost disk is replaced under load, and no transaction fails for it', { timeout }, async () => {
  await using site = await OperatedCluster.begin(['n1', 'n2', 'n3'])
  await using load = await Load.start(site.place)
  await goesOn(load)
  await site.lose('n2')
  // As docs/operate/own-nats.md has it, with this test as the supervisor.
  for (const [program, ...words] of documentedCommands('replace')) {
    if (program === 'systemctl') await site.startReplica('n2')
    else await site.command(...words.map((word) => word.replace('/var/lib/verdict', site.folder)))
  }
  const { replicas } = await site.command<GroupStatus>('status')
  const joined = replicas.map(({ replica }) => replica).find((id) => /^n2-[2-7][a-z2-7]{6}$/.test(id))
  // It counts: with another one away it is needed for each decision.
  await site.member('n1').kill()
  await goesOn(load)
  expect(load.failures).toEqual([])
  await load.stop()
  expect(await load.gain()).toBe(0)
  const after = await site.command<GroupStatus>('status')
  expect(after.replicas.map(({ replica, standing, answered }) => [replica, standing, answered])).toEqual([
    ['n1', 'voter', false],
    [joined, 'voter', true],
    ['n3', 'voter', true],
  ])
})

test('a group grows from one replica to three and five and shrinks to three under load, and transfers leadership on request', {
  timeout,
}, async () => {
  await using site = await OperatedCluster.begin(['n1'])
  await using load = await Load.start(site.place)
  const joined: string[] = []
  for (const name of ['n2', 'n3', 'n4', 'n5']) {
    joined.push(await site.add(name))
    await site.command('group', 'promote', name)
  }
  const five = await site.command<ChangedGroup>('group', 'transfer', 'n3')
  expect(five.voters).toEqual(['n1', ...joined].toSorted())
  expect((await site.command<GroupStatus>('status')).leader).toBe(joined[1])
  await site.command('group', 'remove', 'n1') // which the group began with
  const { voters } = await site.command<ChangedGroup>('group', 'remove', joined[1] ?? '') // which leads
  expect(voters).toEqual(joined.toSpliced(1, 1).toSorted())
  await goesOn(load)
  expect(load.failures).toEqual([])
  await load.stop()
  expect(await load.gain()).toBe(0)
})

test('a group on Paxos keeps deciding after its leader dies, and refuses membership changes', { timeout }, async () => {
  await using site = await OperatedCluster.begin(['n1', 'n2', 'n3'], 'paxos')
  await using load = await Load.start(site.place)
  await goesOn(load)
  const { leader } = await site.command<GroupStatus>('status')
  await site.member(leader ?? '').kill()
  await goesOn(load)
  expect(load.failures).toEqual([])
  await load.stop()
  expect(await load.gain()).toBe(0)

  const at = ['--servers', site.nats.url, '--namespace', site.namespace]
  for (const change of [
    ['add', 'n4', '--folder', site.folder],
    ['remove', leader ?? ''],
  ]) {
    const refused = await verdict('group', ...change, ...at)
    expect(refused).toEqual({
      code: 5,
      out: '',
      err: expect.stringContaining('is on Paxos, so it cannot change its replicas'),
    })
  }
  expect(existsSync(join(site.folder, 'n4', 'data.mdb'))).toBe(false)
})
