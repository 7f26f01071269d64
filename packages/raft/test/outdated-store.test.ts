import type { SimulatedProcess } from '@verdict/runtime/simulated'
import { describe, expect, test } from 'vitest'
import type { ReplicaId } from '../src/core/log/entry.ts'
import { StoreAges } from '../src/replica/store-ages.ts'
import { initSimulatedStore, openSimulatedStore } from '../src/store/simulated-store.ts'
import type { LogStore } from '../src/store/store.ts'
import { Scene } from './scene.ts'

const n2 = 'n2' as ReplicaId

function startsOf(starts: number, peers: Readonly<Record<string, number>> = {}): StoreAges {
  const peerStarts = new Map(Object.entries(peers) as [ReplicaId, number][])
  return new StoreAges({ starts, peerStarts }, 'n1' as ReplicaId, () => ['n2', 'n3'] as ReplicaId[])
}

test('a replica is refused if its store age is lower than one that it reported earlier', () => {
  const starts = startsOf(3)
  expect(starts.admits(n2, { own: 5, seen: 3 })).toBe(true)
  expect(starts.admits(n2, { own: 5, seen: 3 })).toBe(true)
  expect(starts.admits(n2, { own: 4, seen: 3 })).toBe(false)
  expect(starts.admits(n2, { own: 6, seen: 0 })).toBe(true)
  expect(starts.admits(n2, { own: 5, seen: 3 })).toBe(false)
  expect(starts.forPeer(n2)).toEqual({ own: 3, seen: 6 })
})

test('the highest age of each replica is in the next write, once', () => {
  const starts = startsOf(3, { n3: 2 })
  expect(starts.takeChangedAges()).toBeUndefined()
  starts.admits(n2, { own: 5, seen: 3 })
  expect(starts.takeChangedAges()).toEqual(
    new Map([
      ['n3', 2],
      ['n2', 5],
    ]),
  )
  expect(starts.takeChangedAges()).toBeUndefined()
  expect(startsOf(3, { n3: 2 }).admits('n3' as ReplicaId, { own: 1, seen: 0 })).toBe(false)
})

test('a replica that others know at a higher age stops', () => {
  expect(() => startsOf(3).admits(n2, { own: 1, seen: 4 })).toThrow(
    /has the age 3, but n2 has already seen it at age 4/,
  )
})

test('invented ids do not fill the memory, and known replicas are remembered', () => {
  const starts = startsOf(1, { n2: 1 })
  for (let at = 0; at < 1000; at++) starts.admits(`x${at}` as ReplicaId, { own: 1, seen: 0 })
  starts.admits(n2, { own: 7, seen: 0 })
  expect(starts.takeChangedAges()?.size).toBe(64)
  expect(starts.forPeer(n2).seen).toBe(7)
})

test('any number of former members leaves room for the ages of new ones', () => {
  const starts = startsOf(1, Object.fromEntries(Array.from({ length: 64 }, (_, at) => [`old${at}`, 5])))
  starts.admits(n2, { own: 7, seen: 0 })
  expect(starts.admits(n2, { own: 6, seen: 0 })).toBe(false)
  expect(starts.takeChangedAges()?.size).toBe(64)
})

test('an age is sent again until the other replica has confirmed it', () => {
  const store = { starts: 3, peerStarts: new Map() }
  const starts = new StoreAges(store, 'n1' as ReplicaId, () => [n2])
  expect(starts.isKnownTo(n2)).toBe(false)
  starts.admits(n2, { own: 1, seen: 3 })
  expect(starts.isKnownTo(n2)).toBe(true)
  store.starts = 5
  expect(starts.isKnownTo(n2)).toBe(false)
  starts.admits(n2, { own: 1, seen: 5 })
  starts.admits(n2, { own: 2, seen: 3 }) // it was restarted without this age
  expect(starts.isKnownTo(n2)).toBe(false)
})

test('a replica is reported as outdated when it is refused for a whole round, not after one late message', () => {
  const starts = startsOf(3, { n2: 5, n3: 5 })
  for (const peer of [n2, 'n3' as ReplicaId]) expect(starts.admits(peer, { own: 4, seen: 3 })).toBe(false)
  expect(starts.outdatedAfterRound()).toEqual([])
  starts.admits(n2, { own: 5, seen: 3 })
  expect(starts.outdatedAfterRound()).toEqual(['n3'])
  starts.admits('n3' as ReplicaId, { own: 4, seen: 3 })
  expect(starts.outdatedAfterRound()).toEqual([])
})

describe.each(['an emptied volume', 'a copy of its first days', 'a copy of a moment ago'])('%s', (what) => {
  test('is detected and refused, though only one running replica knows its age, and that replica lacks acknowledged entries', async () => {
    const scene = new Scene(3)
    const { id, replica } = await scene.leader()
    const [loser = n2, away = n2] = scene.members.filter((member) => member !== id)
    const processOf = (member: string): SimulatedProcess => scene.simulation.processes.get(member) as SimulatedProcess
    const pass = (ms: number): Promise<void> => scene.simulation.run({ untilMs: scene.simulation.nowMs + ms })
    const identity = { group: 'g', replica: loser, members: scene.members }
    const { disk } = processOf(loser)
    await pass(300)
    const copy = disk.snapshot()
    if (what === 'a copy of its first days') {
      processOf(loser).crash()
      processOf(loser).start()
    }
    await scene.outcomes([replica.propose(Buffer.from('a'))])
    await pass(2_000) // the other has its age on disk now
    processOf(away).crash()
    expect(await scene.outcomes([replica.propose(Buffer.from('money'))])).toEqual(['money'])
    processOf(loser).crash()
    processOf(id).crash()
    disk.restore(what === 'an emptied volume' ? new Map() : copy)
    if (what === 'an emptied volume') initSimulatedStore({ ...identity, disk })
    const before = scene.events.length
    processOf(away).start()
    processOf(loser).start()
    await pass(5_000)
    const since = scene.events.slice(before)
    expect(since.filter(({ kind }) => kind === 'becameLeader')).toEqual([])
    expect(since.find(({ kind }) => kind === 'failed')).toMatchObject({ on: loser, error: { code: 'outdated' } })
    processOf(id).start()
    await scene.until(() => scene.replicas.get(away)?.space.get('command/money') !== undefined)
  })
})

test('a replica with a disk from an earlier day stops with the reason, and the group continues without it', async () => {
  const scene = new Scene(3)
  const { id, replica } = await scene.leader()
  const victim = scene.members.find((member) => member !== id) as ReplicaId
  const process = scene.simulation.processes.get(victim)
  if (process === undefined) throw new Error('Every member has a process.')
  await scene.outcomes([replica.propose(Buffer.from('a'))])
  const backup = process.disk.snapshot()
  process.crash()
  process.start()
  await scene.simulation.run({ untilMs: scene.simulation.nowMs + 300 })
  await scene.outcomes([replica.propose(Buffer.from('b'))])
  await scene.simulation.run({ untilMs: scene.simulation.nowMs + 300 })
  // Its third start would be the second for this disk.
  process.crash()
  process.start()
  await scene.simulation.run({ untilMs: scene.simulation.nowMs + 300 })
  await scene.outcomes([replica.propose(Buffer.from('c'))])
  await scene.simulation.run({ untilMs: scene.simulation.nowMs + 300 })
  process.crash()
  process.disk.restore(backup)
  process.start()
  await scene.until(() => scene.events.some(({ kind, on }) => kind === 'failed' && on === victim))
  const failed = scene.events.find(({ kind, on }) => kind === 'failed' && on === victim)
  expect(failed).toMatchObject({ error: { name: 'StoreError', code: 'outdated' } })
  expect(await scene.outcomes([replica.propose(Buffer.from('d'))])).toEqual(['d'])
})

test('a copy from between a new term and the write that replaced entries is detected, though its log is as long', async () => {
  const scene = new Scene(3)
  const { id, replica } = await scene.leader()
  const { network, processes } = scene.simulation
  const process = processes.get(id) as SimulatedProcess
  const others = scene.members.filter((member) => member !== id)
  const onDisk = (): LogStore =>
    openSimulatedStore({ disk: process.world.disk, group: 'g', replica: id as ReplicaId, members: scene.members })
  await scene.outcomes([replica.propose(Buffer.from('a'))])
  network.partition([id], others)
  replica.propose(Buffer.from('never committed')).catch(() => undefined)
  const { replica: next } = await scene.leader(id)
  const { term, lastIndex } = next.status()
  network.heal()
  await scene.until(() => onDisk().state.hardState.term === term)
  const copy = process.disk.snapshot()
  expect(onDisk().lastIndex).toBe(lastIndex)
  expect(onDisk().termAt(lastIndex)).toBeLessThan(term)
  await scene.until(() => onDisk().termAt(lastIndex) === term)
  // Its age is known, and it has written nothing since.
  await scene.simulation.run({ untilMs: scene.simulation.nowMs + 5 })
  process.crash()
  process.disk.restore(copy)
  process.start()
  await scene.until(() => scene.events.some(({ kind, on }) => kind === 'failed' && on === id))
  const failed = scene.events.find(({ kind, on }) => kind === 'failed' && on === id)
  expect(failed).toMatchObject({
    error: { name: 'StoreError', code: 'outdated', message: expect.stringContaining('has the age') },
  })
})
