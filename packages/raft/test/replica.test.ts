import { Simulation } from '@verdict/runtime/simulated'
import { expect, test } from 'vitest'
import { encodeMessage } from '../src/core/leader/codec.ts'
import {
  CommandTooLargeError,
  type LogStore,
  NotLeaderError,
  OverloadedError,
  ProposalUncertainError,
  type RaftEvent,
  type Replica,
  type ReplicaId,
  type StateMachine,
  type StoreBatch,
  StoreError,
  startReplica,
} from '../src/index.ts'
import { farewell } from '../src/replica/replica.ts'
import { greeting } from '../src/replica/store-ages.ts'
import { initSimulatedStore, openSimulatedStore } from '../src/store/simulated-store.ts'
import { Group, outcomes } from './group.ts'
import { command, machine, Scene } from './scene.ts'

const algorithms = ['raft', 'paxos'] as const

test('a proposal resolves with the result once it is committed and applied', async () => {
  const scene = new Scene(3)
  const { replica } = await scene.leader()
  expect(await scene.outcomes([replica.propose(command('a')), replica.propose(command('b'))])).toEqual(['a', 'b'])
  expect(Buffer.from(replica.space.get('command/b') ?? '').toString()).toBe('b')
  await scene.until(() => [...scene.replicas.values()].every(({ space }) => space.get('command/b') !== undefined))
})

/** Stores each command under its text, and overwrites all memory that it received or passed on. */
const overwritingMachine: StateMachine<string> = {
  apply(space, _index, command) {
    const text = Buffer.from(command).toString()
    const value = Buffer.from(text)
    space.put(`command/${text}`, value)
    const read = [space.get(`command/${text}`) ?? value, ...space.list('', 10).map(([, listed]) => listed)]
    for (const bytes of [command, value, ...read]) bytes.fill(0)
    return text
  },
}

test('callers may change bytes after proposing them, and state machines the bytes they were given', async () => {
  const group = await Group.start(3, {}, () => overwritingMachine)
  const { id, replica } = await group.leader()
  group.cut.add(group.members.find((member) => member !== id) ?? '')
  const scratch = Buffer.alloc(1)
  const proposed = ['a', 'b', 'c'].map((text) => {
    scratch.write(text)
    return replica.propose(scratch)
  })
  scratch.fill(0)
  expect(await outcomes(...proposed)).toEqual(['a', 'b', 'c'])
  group.cut.clear()
  await group.pass(1_000)
  for (const { space } of group.replicas.values()) {
    const stored = space.list('', 10).map(([key, value]) => [key, Buffer.from(value).toString()])
    expect(stored).toEqual(['a', 'b', 'c'].map((text) => [`command/${text}`, text]))
  }
})

test('a follower refuses proposals at once, and names the leader', async () => {
  const scene = new Scene(3)
  const { id } = await scene.leader()
  await scene.until(() => [...scene.replicas.values()].every((one) => one.status().leader === id))
  const follower = scene.replicas.get(scene.members.find((member) => member !== id) ?? '') as Replica<string>
  const [refused, read] = await scene.outcomes([follower.propose(command('a')), follower.confirmLeadership()])
  expect(refused).toBeInstanceOf(NotLeaderError)
  expect(refused).toMatchObject({ leader: id })
  expect(read).toBeInstanceOf(NotLeaderError)
})

test('proposals and reads above the limits are refused at once, and those within succeed', async () => {
  const scene = new Scene(3, { maxUncommittedEntries: 5, maxReadsWaiting: 2 })
  const { replica } = await scene.leader()
  const texts = ['a', 'b', 'c', 'd', 'e', 'f', 'g']
  const results = await scene.outcomes(texts.map((text) => replica.propose(command(text))))
  expect(results.slice(0, 5)).toEqual(texts.slice(0, 5))
  expect(results.slice(5).every((error) => error instanceof OverloadedError)).toBe(true)
  const reads = await scene.outcomes([1, 2, 3].map(() => replica.confirmLeadership()))
  expect(reads[1]).toBeUndefined()
  expect(reads[2]).toBeInstanceOf(OverloadedError)
})

test('a command too large for a message is refused before it is in the log', async () => {
  const scene = new Scene(1, { maxAppendBytes: 4000 })
  const { replica } = await scene.leader()
  const [error] = await scene.outcomes([replica.propose(new Uint8Array(4000))])
  expect(error).toBeInstanceOf(CommandTooLargeError)
  expect(replica.status().lastIndex).toBe(1)
})

test('an invalid message is counted and dropped, whatever its sender', async () => {
  const scene = new Scene(3)
  const { id, replica } = await scene.leader()
  const stranger = scene.simulation.process('stranger')
  stranger.start()
  await scene.simulation.run({ untilMs: scene.simulation.nowMs + 1 })
  for (const from of ['stranger', scene.members.find((member) => member !== id)]) {
    stranger.world.bus.publish(`raft.${from}.${id}`, Buffer.from('hello'))
  }
  await scene.until(() => scene.events.filter(({ kind }) => kind === 'malformed').length === 2)
  expect(scene.events.findLast(({ kind }) => kind === 'malformed')).toMatchObject({ count: 2, on: id })
  expect(await scene.outcomes([replica.propose(command('a'))])).toEqual(['a'])
})

test.each(algorithms)(
  'on %s a replica stops when its disk fails, and has acknowledged nothing that is not on disk',
  async (consensus) => {
    let isBroken = false
    const withFullDisk = (store: LogStore): LogStore => {
      const write = store.write.bind(store)
      return Object.assign(store, {
        write: (batch: StoreBatch) =>
          isBroken ? Promise.reject(new StoreError('failed', 'The disk is full.')) : write(batch),
      })
    }
    const scene = new Scene(1, {}, withFullDisk, 7, consensus)
    const { replica } = await scene.leader()
    isBroken = true
    const [error] = await scene.outcomes([replica.propose(command('a'))])
    expect(error).toBeInstanceOf(ProposalUncertainError)
    expect(scene.events.slice(-2).map(({ kind }) => kind)).toEqual(['lostLeadership', 'failed'])
    expect(replica.status().appliedIndex).toBe(1)
    expect(await scene.outcomes([replica.propose(command('b'))])).toEqual([expect.any(NotLeaderError)])
  },
)

test.each(algorithms)(
  'on %s a replica that fails reports the reason to the leader, which shows it until the replica is back',
  async (consensus) => {
    const group = await Group.start(3, {}, undefined, consensus)
    const { id, replica } = await group.leader()
    const failing = group.members.find((member) => member !== id) ?? ''
    const stateOf = (): unknown => replica.status().followers?.find((each) => each.replica === failing)
    const disk = group.disks.get(failing)
    if (disk === undefined) throw new Error(`${failing} has no disk`)
    disk.held = []
    const proposed = replica.propose(command('a'))
    await group.waitUntilIdle()
    expect(stateOf()).not.toHaveProperty('stopped')
    disk.held[0]?.end(new StoreError('full', 'The store holds as much as it may.'))
    await group.pass(6_000)
    expect(await outcomes(proposed)).toEqual(['a'])
    expect(stateOf()).toMatchObject({ isSilent: true, stopped: 'full' })
    expect(group.events.filter(({ kind }) => kind === 'malformed')).toEqual([])
    group.deliver(failing, id, encodeMessage(greeting, { own: 9, seen: 0 }))
    expect(stateOf()).not.toHaveProperty('stopped')
  },
)

test('a farewell from before a replica was started again is ignored, and so is one from a non-member', async () => {
  const group = await Group.start(3)
  const { id, replica } = await group.leader()
  const peer = group.members.find((member) => member !== id) ?? ''
  const late = farewell(new StoreError('full', 'The store holds as much as it may.'))
  group.deliver(peer, id, encodeMessage(late, { own: 0, seen: 0 }))
  group.deliver('stranger', id, encodeMessage(late, { own: 9, seen: 0 }))
  expect(JSON.stringify(replica.status())).not.toContain('stopped')
  group.deliver(peer, id, encodeMessage(late, { own: 9, seen: 0 }))
  expect(JSON.stringify(replica.status())).toContain('stopped')
  expect(replica.status()).toMatchObject({ role: 'leader' })
})

test('a state machine that throws stops its replica, because replicas could diverge otherwise', async () => {
  const scene = new Scene(1)
  const { replica } = await scene.leader()
  const [error] = await scene.outcomes([replica.propose(command('poison'))])
  expect(error).toBeInstanceOf(ProposalUncertainError)
  expect(scene.events.at(-1)).toMatchObject({ kind: 'failed', error: { message: 'poison' } })
})

test('a follower that cannot apply an entry counts none after it as applied, so that a restart applies them', async () => {
  const old = 'n3' as ReplicaId
  const older: typeof machine = {
    ...machine,
    apply(space, index, bytes) {
      if (Buffer.from(bytes).toString() === 'new') throw new Error('a later release wrote it')
      return machine.apply(space, index, bytes)
    },
  }
  const group = await Group.start(3, { applyFlushEntries: 2 }, (id) => (id === old ? older : machine))
  const { id, replica } = await group.leader()
  for (const text of ['a', 'new', 'b', 'c', 'd', 'e', 'f']) {
    replica.propose(command(text)).catch(() => undefined)
    await group.waitUntilIdle()
  }
  await group.pass(100)
  expect(group.events).toContainEqual(expect.objectContaining({ kind: 'failed', on: old }))
  const disk = group.disks.get(old)
  if (disk === undefined) throw new Error(`${old} has no disk`)
  const { state } = openSimulatedStore({ group: 'g', replica: old, members: group.members, disk })
  expect([id === old, state.appliedIndex < 3]).toEqual([false, true]) // the third entry is the one that it cannot read
})

test('a command that the state machine refuses does not enter the log, and only its caller gets the error', async () => {
  const scene = new Scene(3)
  const { replica } = await scene.leader()
  const { lastIndex } = replica.status()
  const [refused, taken] = await scene.outcomes([replica.propose(command('nonsense')), replica.propose(command('a'))])
  expect(refused).toEqual(new RangeError('nonsense'))
  expect(taken).toBe('a')
  expect(replica.status().lastIndex).toBe(lastIndex + 1)
})

test('a replica gets its id from the store, and refuses another one', async () => {
  const simulation = new Simulation({ seed: 1 })
  const identity = { group: 'g', replica: 'n1' as ReplicaId, members: ['n1'] as ReplicaId[] }
  const subject = (from: string, to: string): string => `raft.${from}.${to}`
  const events: RaftEvent[] = []
  const refused: unknown[] = []
  const process = simulation.process('n1', async (world) => {
    const options = { machine, world, subject, onEvent: (event: RaftEvent) => events.push(event) }
    const store = openSimulatedStore({ ...identity, disk: world.disk })
    await startReplica({ ...options, store, id: 'n2' as ReplicaId }).catch((error: unknown) => refused.push(error))
    await startReplica({ ...options, store })
  })
  initSimulatedStore({ ...identity, disk: process.disk })
  process.start()
  await simulation.runUntil(() => events.some(({ kind }) => kind === 'becameLeader'), { withinMs: 3_000 })
  expect(refused).toEqual([expect.objectContaining({ name: 'StoreError', code: 'foreign' })])
})

test.each(algorithms)(
  'on %s a leader with a hanging disk refuses proposals above a limit, though the others commit, and hands over',
  async (consensus) => {
    const group = await Group.start(3, { maxUnflushedBytes: 1_000 }, undefined, consensus)
    const { id, replica, disk } = await group.leader()
    disk.held = []
    const taken: unknown[] = []
    const refused: unknown[] = []
    for (let index = 0; index < 100 && refused.length === 0; index++) {
      replica.propose(command(`${index}`.padEnd(76))).then(
        (result) => taken.push(result),
        (error: unknown) => refused.push(error),
      )
      await group.waitUntilIdle()
    }
    expect(refused).toEqual([expect.any(OverloadedError)])
    expect(taken).toHaveLength(10)
    const next = await group.leader(id)
    expect(await outcomes(next.replica.propose(command('a')))).toEqual(['a'])
  },
)

test('a leader with a good disk accepts more at once than its disk may be behind the others', async () => {
  const scene = new Scene(3, { maxUnflushedBytes: 1_000 })
  const { id, replica } = await scene.leader()
  const texts = Array.from({ length: 100 }, (_, index) => `${index}`.padEnd(76))
  expect(await scene.outcomes(texts.map((text) => replica.propose(command(text))))).toEqual(texts)
  expect(scene.events.some(({ kind, on }) => kind === 'lostLeadership' && on === id)).toBe(false)
})

test('stop waits for proposals in progress, refuses others, and ends the leadership', async () => {
  const scene = new Scene(3)
  const { id, replica } = await scene.leader()
  const underWay = replica.propose(command('a'))
  const stopped = replica.stop()
  expect(replica.stop()).toBe(stopped)
  const [result, late] = await scene.outcomes([underWay, replica.propose(command('b')), stopped])
  expect(result).toBe('a')
  expect(late).toBeInstanceOf(NotLeaderError)
  expect(scene.events.some(({ kind, on }) => kind === 'lostLeadership' && on === id)).toBe(true)
  const next = await scene.leader(id)
  expect(await scene.outcomes([next.replica.propose(command('c'))])).toEqual(['c'])
})

test('a dead leader is replaced long before the election time-out, because the bus reports no subscriber', async () => {
  const scene = new Scene(3)
  const { id } = await scene.leader()
  await scene.simulation.run({ untilMs: scene.simulation.nowMs + 200 })
  scene.simulation.processes.get(id)?.crash()
  const diedMs = scene.simulation.nowMs
  await scene.leader(id)
  expect(scene.simulation.nowMs - diedMs).toBeLessThan(200)
})

test('a process that was suspended does not count that time as silence of its leader', async () => {
  const scene = new Scene(3)
  const { id } = await scene.leader()
  const sleeper = scene.members.find((member) => member !== id) ?? ''
  await scene.simulation.run({ untilMs: scene.simulation.nowMs + 200 })
  const { term } = (scene.replicas.get(id) as Replica<string>).status()
  scene.simulation.processes.get(sleeper)?.pause()
  await scene.simulation.run({ untilMs: scene.simulation.nowMs + 5_000 })
  scene.simulation.processes.get(sleeper)?.resume()
  await scene.simulation.run({ untilMs: scene.simulation.nowMs + 2_000 })
  expect((scene.replicas.get(id) as Replica<string>).status()).toMatchObject({ role: 'leader', term })
  const started = scene.events.filter(({ kind, on }) => kind === 'leaderChanged' && on === sleeper)
  expect(started).toHaveLength(1)
})

test('an idle replica writes its applied changes, so that a restart has nothing to redo', async () => {
  const scene = new Scene(1)
  const { replica } = await scene.leader()
  await scene.outcomes([replica.propose(command('a'))])
  const { disk } = scene.simulation.processes.get('n1') ?? {}
  const isOnDisk = (): boolean => [...(disk?.contents.keys() ?? [])].some((key) => key.endsWith('command/a'))
  expect(isOnDisk()).toBe(false)
  await scene.simulation.run({ untilMs: scene.simulation.nowMs + 400 })
  expect(isOnDisk()).toBe(true)
})
