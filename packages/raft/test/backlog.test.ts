import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { encodeMessage } from '../src/core/leader/codec.ts'
import { type ConsensusName, plus, type Term } from '../src/core/log/entry.ts'
import { ProposalUncertainError, type RaftSettings, type Replica, type StateMachine } from '../src/index.ts'
import { EngineLogStore } from '../src/store/engine-log-store.ts'
import { openSimulatedStore } from '../src/store/simulated-store.ts'
import { Group, type Held, outcomes } from './group.ts'
import { command } from './scene.ts'

const changesPerEntry = 10
const applyFlushChanges = 50
const entriesPerPart = applyFlushChanges / changesPerEntry
const missed = 60

const machine: StateMachine<string> = {
  apply(space, index, bytes) {
    for (let key = 0; key < changesPerEntry; key++) space.put(`${index}/${key}`, bytes)
    return Buffer.from(bytes).toString()
  },
}

function proposeMany(leader: Replica<string>): Promise<unknown> {
  return Promise.all(Array.from({ length: missed }, (_, number) => leader.propose(command(`missed ${number}`))))
}

/** Starts a group in which one follower is cut off, and has missed many entries. */
async function startWithAbsentFollower(consensus: ConsensusName, settings: Partial<RaftSettings> = {}) {
  const group = await Group.start(3, { applyFlushChanges, ...settings }, () => machine, consensus)
  const leader = await group.leader()
  await group.pass(300)
  const id = group.members.find((member) => member !== leader.id)
  const [replica, disk] = [group.replicas.get(id ?? ''), group.disks.get(id ?? '')]
  if (id === undefined || replica === undefined || disk === undefined) throw new Error('The group has no follower.')
  const before = replica.status().appliedIndex
  group.cut.add(id)
  await proposeMany(leader.replica)
  return { group, leader, id, replica, disk, applied: () => replica.status().appliedIndex - before }
}

/** Lets that follower receive what it has missed, while its disk finishes no write. */
async function startWithBacklog(consensus: ConsensusName, settings: Partial<RaftSettings> = {}) {
  const started = await startWithAbsentFollower(consensus, settings)
  const { group, disk, replica, leader } = started
  const held: Held[] = []
  disk.held = held
  group.cut.clear()
  while (replica.status().commitIndex < leader.replica.status().commitIndex) await group.pass(25)
  const finishWrite = async (): Promise<void> => {
    held.shift()?.end()
    await group.waitUntilIdle()
  }
  return { ...started, finishWrite }
}

describe.each(['raft', 'paxos'] as const)('on %s', (consensus) => {
  test('a returning follower applies and writes a limited number of changes at a time', async () => {
    const { group, id, applied } = await startWithAbsentFollower(consensus)
    const write = vi.spyOn(EngineLogStore.prototype, 'write')
    onTestFinished(() => write.mockRestore())
    group.cut.clear()
    await group.pass(500)
    expect(applied()).toBe(missed)
    const parts = group.events.flatMap((event) => (event.on === id && event.kind === 'applied' ? [event.entries] : []))
    expect(Math.max(...parts)).toBe(entriesPerPart)
    const own = write.mock.calls.filter((_, call) => (write.mock.contexts[call] as EngineLogStore).replica === id)
    expect(Math.max(...own.map(([{ changes }]) => changes.size))).toBe(applyFlushChanges)
    // Synchronous writes would follow each other without a turn of the event loop.
    const full = own.filter(([{ changes }]) => changes.size === applyFlushChanges)
    expect(full.slice(0, -1).map(([, isSynchronous]) => isSynchronous)).not.toContain(true)
  })

  test('a follower with a backlog keeps pace with its disk', async () => {
    const { group, applied, finishWrite } = await startWithBacklog(consensus)
    await group.pass(200)
    expect(applied()).toBe(2 * entriesPerPart) // one part is being written, and one waits
    await finishWrite()
    await group.pass(200)
    expect(applied()).toBe(3 * entriesPerPart)
  })

  test('a follower whose backlog takes too much memory does not wait for its disk', async () => {
    const { group, replica, disk, leader, applied } = await startWithAbsentFollower(consensus, { retainedBytes: 4_000 })
    disk.held = []
    group.cut.clear()
    await group.pass(200)
    expect(applied()).toBe(2 * entriesPerPart)
    await leader.replica.propose(command('x'.repeat(4_000)))
    await group.pass(500)
    expect(replica.status().appliedIndex).toBe(leader.replica.status().appliedIndex)
  })

  test('a follower applies its whole backlog before it stops', async () => {
    const { group, id, disk, replica, leader, finishWrite } = await startWithBacklog(consensus)
    let isStopped = false
    void replica.stop().then(() => {
      isStopped = true
    })
    await group.pass(1_000)
    for (let writes = 0; writes < missed && !isStopped; writes++) await finishWrite()
    expect(isStopped).toBe(true)
    const store = openSimulatedStore({ disk, group: 'g', replica: id, members: group.members })
    expect(store.state.appliedIndex).toBe(leader.replica.status().appliedIndex)
  })

  test('a copy for a backup waits for the backlog', async () => {
    const prepares = new Map<string, () => Promise<void>>()
    Object.assign(EngineLogStore.prototype, {
      beforeCopy(this: EngineLogStore, prepare: () => Promise<void>) {
        prepares.set(this.replica, prepare)
      },
    })
    onTestFinished(() => void Reflect.deleteProperty(EngineLogStore.prototype, 'beforeCopy'))
    const { group, id, applied, finishWrite } = await startWithBacklog(consensus)
    let appliedAtCopy: number | undefined
    void prepares
      .get(id)?.()
      .then(() => {
        appliedAtCopy = applied()
      })
    for (let writes = 0; writes < missed && appliedAtCopy === undefined; writes++) {
      await finishWrite()
      await group.pass(50)
    }
    expect(appliedAtCopy).toBe(missed)
  })

  test('a new leader serves only after its backlog, even if its disk then hangs', async () => {
    const { group, id, disk, leader, applied, finishWrite } = await startWithBacklog(consensus)
    const has = (kind: string): boolean =>
      group.events.some(
        (event) => event.on === id && event.kind === kind && !('leader' in event && event.leader !== id),
      )
    await finishWrite()
    void leader.replica.transferLeadership(id).catch(() => undefined)
    for (let writes = 0; writes < missed && !has('leaderChanged'); writes++) await finishWrite()
    expect([has('leaderChanged'), has('becameLeader'), applied() < missed]).toEqual([true, false, true])
    await group.pass(400)
    expect([has('becameLeader'), applied(), disk.held?.length]).toEqual([true, missed + 1, 1])
  })

  test('the proposal of a deposed leader does not get the result of an entry of its backlog', async () => {
    const group = await Group.start(3, { applyFlushChanges }, () => machine, consensus)
    const old = await group.leader()
    group.cut.add(old.id)
    const lost = outcomes(old.replica.propose(command('lost')), old.replica.propose(command('lost too')))
    await group.waitUntilIdle()
    const { term, commitIndex } = old.replica.status()
    const entries = Array.from({ length: missed }, (_, number) => ({
      term: (term + 1) as Term,
      index: plus(commitIndex, number + 1),
      kind: 'command' as const,
      command: command('other'),
    }))
    const append = { term: (term + 1) as Term, prevIndex: commitIndex, prevTerm: term, entries }
    const next = group.members.find((member) => member !== old.id) ?? ''
    const message = { kind: 'append', ...append, commitIndex: plus(commitIndex, missed) } as const
    group.deliver(next, old.id, encodeMessage(message, { own: 1_000, seen: 0 }))
    expect(await lost).toEqual([expect.any(ProposalUncertainError), expect.any(ProposalUncertainError)])
    expect(old.replica.status().appliedIndex).toBeGreaterThan(commitIndex + 1)
  })
})
