import { expect, test } from 'vitest'
import type { ReplicaId } from '../src/index.ts'
import { command, Scene } from './scene.ts'

test('a leader reports a silent follower once, and once more when it is back', async () => {
  const scene = new Scene(3)
  const { id, replica } = await scene.leader()
  const [dead = '' as ReplicaId, other = '' as ReplicaId] = scene.members.filter((member) => member !== id)
  const pass = (ms: number): Promise<void> => scene.simulation.run({ untilMs: scene.simulation.nowMs + ms })
  const reports = (): readonly unknown[] =>
    scene.events.filter(({ kind }) => kind === 'followerSilent' || kind === 'followerHeard')
  scene.simulation.processes.get(dead)?.crash()
  await scene.outcomes([replica.propose(command('a'))])
  await pass(4_500)
  expect(reports()).toEqual([])
  await pass(10_000)
  expect(reports()).toEqual([{ kind: 'followerSilent', replica: dead, silentMs: expect.closeTo(5_000, -2), on: id }])
  const { followers, lastIndex } = replica.status()
  const known = followers?.toSorted((one, next) => (one.replica < next.replica ? -1 : 1))
  const behind = { replica: dead, silentMs: expect.closeTo(14_500, -3), isSilent: true, matchIndex: expect.any(Number) }
  const healthy = { replica: other, silentMs: expect.closeTo(25, -2), isSilent: false, matchIndex: lastIndex }
  expect(known).toEqual(dead < other ? [behind, healthy] : [healthy, behind])
  expect(scene.replicas.get(other)?.status()).not.toHaveProperty('followers')
  scene.simulation.processes.get(dead)?.start()
  await pass(1_000)
  expect(reports().slice(1)).toEqual([
    { kind: 'followerHeard', replica: dead, silentMs: expect.closeTo(14_500, -3), on: id },
  ])
})
