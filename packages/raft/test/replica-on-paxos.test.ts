import { expect, test } from 'vitest'
import { encodeMessage } from '../src/core/leader/codec.ts'
import type { RaftSettings } from '../src/core/leader/settings.ts'
import type { LogIndex, Term } from '../src/core/log/entry.ts'
import { MembershipError, ProposalUncertainError, type ReplicaId } from '../src/index.ts'
import { command, Scene } from './scene.ts'

function sceneOnPaxos(size: number, settings: Partial<RaftSettings> = {}): Scene {
  return new Scene(size, settings, undefined, undefined, 'paxos')
}

test('a group on Paxos applies commands, confirms reads, and replaces a dead leader without losing any', async () => {
  const scene = sceneOnPaxos(3)
  const { id, replica } = await scene.leader()
  expect(await scene.outcomes(['a', 'b', 'c'].map((text) => replica.propose(command(text))))).toEqual(['a', 'b', 'c'])
  scene.simulation.processes.get(id)?.crash()
  const next = await scene.leader(id)
  await scene.outcomes([next.replica.confirmLeadership()])
  expect(next.replica.space.list('', 10).map(([key]) => key)).toEqual(['command/a', 'command/b', 'command/c'])
  expect(next.replica.status().lastIndex).toBe(5) // two of them opened the terms
  scene.simulation.processes.get(id)?.start()
  await scene.until(() => scene.replicas.get(id)?.space.get('command/c') !== undefined)
})

test('a single replica on Paxos has all its commands after a restart', async () => {
  const scene = sceneOnPaxos(1)
  const { id, replica } = await scene.leader()
  await scene.outcomes([replica.propose(command('a'))])
  const elections = scene.events.filter(({ kind }) => kind === 'becameLeader').length
  scene.simulation.processes.get(id)?.restart()
  await scene.until(() => scene.events.filter(({ kind }) => kind === 'becameLeader').length > elections)
  expect(scene.replicas.get(id)?.space.get('command/a')).toBeDefined()
})

test('a follower on Paxos that was away gets a state image, and what follows it', async () => {
  const scene = sceneOnPaxos(3, { retainedEntries: 4, applyFlushEntries: 1, entriesInMemory: 2, maxAppendBytes: 4096 })
  const { id, replica } = await scene.leader()
  const late = scene.members.find((member) => member !== id) as ReplicaId
  scene.simulation.processes.get(late)?.crash()
  for (let round = 0; round < 60; round++) await scene.outcomes([replica.propose(command(`${round}`))])
  scene.simulation.processes.get(late)?.start()
  await scene.until(() => scene.replicas.get(late)?.status().appliedIndex === 60)
  expect(scene.events.some(({ kind, on }) => kind === 'snapshotInstalled' && on === late)).toBe(true)
  await scene.until(() => scene.replicas.get(late)?.status().catchingUpTo === undefined)
})

test('a group on Paxos hands over, and refuses to change its members by name', async () => {
  const scene = sceneOnPaxos(3)
  const { id, replica } = await scene.leader()
  const other = scene.members.find((member) => member !== id) as ReplicaId
  const [refused] = await scene.outcomes([replica.addReplica('n4' as ReplicaId)])
  expect(refused).toBeInstanceOf(MembershipError)
  expect(refused).toMatchObject({ why: 'fixedMembers', retryable: false })
  await scene.outcomes([replica.transferLeadership(other)])
  expect((await scene.leader(id)).id).toBe(other)
})

test('a leader on Paxos that is cut off learns that others have decided without it', async () => {
  const scene = sceneOnPaxos(3)
  const { id, replica } = await scene.leader()
  const others = scene.members.filter((member) => member !== id)
  await scene.outcomes([replica.propose(command('a'))])
  scene.simulation.network.partition([id], others)
  const lost = replica.propose(command('lost')).catch((error: unknown) => error)
  const next = await scene.leader(id)
  expect(await scene.outcomes([next.replica.propose(command('b'))])).toEqual(['b'])
  scene.simulation.network.heal()
  await scene.until(() => replica.space.get('command/b') !== undefined)
  expect(replica.space.get('command/lost')).toBeUndefined()
  expect(await lost).toBeInstanceOf(ProposalUncertainError)
})

test.each([
  ['raft', { kind: 'prepare', from: 1 as LogIndex }],
  ['paxos', { kind: 'requestVote', lastIndex: 9 as LogIndex, lastTerm: 9 as Term }],
] as const)('a message of another algorithm is malformed on %s, and deposes no leader', async (consensus, request) => {
  const scene = new Scene(3, {}, undefined, undefined, consensus)
  const { id, replica } = await scene.leader()
  const stranger = scene.simulation.process('stranger')
  stranger.start()
  await scene.simulation.run({ untilMs: scene.simulation.nowMs + 1 })
  const { term } = replica.status()
  const message = encodeMessage({ ...request, term: 99 as Term, isTransfer: true })
  stranger.world.bus.publish(`raft.stranger.${id}`, message)
  await scene.until(() => scene.events.some(({ kind, on }) => kind === 'malformed' && on === id))
  expect(replica.status()).toMatchObject({ role: 'leader', term })
})
