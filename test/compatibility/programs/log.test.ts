import {
  CommandTooLargeError,
  ConfigurationError,
  defaultSettings,
  initLmdbStore,
  type Membership,
  MembershipError,
  NotLeaderError,
  openLmdbStore,
  type RaftEvent,
  type RaftSettings,
  type RaftStatus,
  type Replica,
  type ReplicaId,
  type StateMachine,
  StoreError,
  startReplica,
  TransferError,
} from '@verdict/raft'
import {
  type Bus,
  connectNats,
  NatsConnectionError,
  type NatsStatus,
  OwnedElsewhereError,
  Ownership,
  PayloadTooLargeError,
  Schedule,
  systemClock,
  systemRandom,
  type World,
} from '@verdict/runtime'
import { calmNetwork, SeededRandom, Simulation, SimulationError } from '@verdict/runtime/simulated'
import { expect, test } from 'vitest'
import { startNats, temporaryFolder } from './surroundings.ts'

const numberIn = (bytes: Uint8Array | undefined): number => Number(new TextDecoder().decode(bytes))
const bytesOf = (number: number): Uint8Array => new TextEncoder().encode(String(number))

/** Adds up, for whoever replicates it. */
const sum: StateMachine<number> = {
  check: (space) => void numberIn(space.get('sum')),
  apply(space, index, command) {
    const total = numberIn(space.get('sum')) + numberIn(command)
    space.put('sum', bytesOf(total))
    space.put(`at ${index}`, command)
    if (space.list('at ', 10).length > 5) space.delete(space.list('at ', 1)[0]?.[0] ?? '')
    return total
  },
}

test('a replicated sum: proposals, reads, members that come and go, a change of the leader, a restart', async () => {
  using folder = temporaryFolder()
  await using nats = await startNats()
  const statuses: NatsStatus[] = []
  const bus = await connectNats({ servers: [nats.url], name: 'sum', onStatus: (status) => statuses.push(status) })
  const world: World = { clock: systemClock, random: systemRandom, bus }
  const events: RaftEvent[] = []
  const settings: Partial<RaftSettings> = { heartbeatMs: 20, electionTimeoutMinMs: 200, electionTimeoutMaxMs: 400 }
  const [a, b] = ['a', 'b'] as [ReplicaId, ReplicaId]
  const optionsOf = (replica: ReplicaId, members: readonly ReplicaId[]) => ({
    group: 'sum',
    replica,
    members,
    path: `${folder.path}/${replica}`,
  })
  const start = async (replica: ReplicaId, members: readonly ReplicaId[]): Promise<Replica<number>> =>
    startReplica({
      id: replica,
      store: await openLmdbStore({ ...optionsOf(replica, members), maxMapBytes: 2 ** 30 }),
      machine: sum,
      world,
      subject: (from, to) => `sum.${from}.${to}`,
      settings,
      onEvent: (event) => events.push(event),
    })
  const leads = async (replica: Replica<number>): Promise<void> =>
    expect.poll(() => replica.status().role, { timeout: 20_000 }).toBe('leader')

  await initLmdbStore(optionsOf(a, [a]))
  await initLmdbStore(optionsOf(b, []))
  const first = await start(a, [a])
  await leads(first)
  expect([await first.propose(bytesOf(20)), await first.propose(bytesOf(22))]).toEqual([20, 42])
  await first.confirmLeadership()
  expect(numberIn(first.space.get('sum'))).toBe(42)
  await expect(first.propose(new Uint8Array(8 * 1024 * 1024))).rejects.toBeInstanceOf(CommandTooLargeError)
  await expect(first.addReplica(a)).rejects.toBeInstanceOf(MembershipError)
  await expect(first.transferLeadership()).rejects.toBeInstanceOf(TransferError)

  const second = await start(b, [])
  const membership: Membership = await first.addReplica(b)
  expect(membership).toMatchObject({ voters: [a, b], learners: [] })
  await first.transferLeadership(b)
  await leads(second)
  await expect(first.propose(bytesOf(1))).rejects.toBeInstanceOf(NotLeaderError)
  expect(await second.propose(bytesOf(1))).toBe(43)
  expect(await second.removeReplica(a)).toMatchObject({ voters: [b] })
  expect(second.membership()).toMatchObject({ voters: [b] })
  const status: RaftStatus = second.status()
  expect(status).toMatchObject({ leader: b, term: expect.any(Number), commitIndex: expect.any(Number) })
  expect(status).toMatchObject({ appliedIndex: expect.any(Number), lastIndex: expect.any(Number) })
  await first.stop()
  await second.stop()

  const again = await start(b, [])
  await leads(again)
  expect(await again.propose(bytesOf(7))).toBe(50)
  await again.stop()
  const kinds = new Set(events.map(({ kind }) => kind))
  for (const kind of ['becameLeader', 'membershipChanged', 'transferred', 'applied']) expect(kinds).toContain(kind)
  await bus.close()
  expect(statuses.at(-1)).toEqual({ kind: 'closed' })
  expect(bus.counters).toMatchObject({ malformed: 0, reconnects: 0, shedIncoming: 0, shedOutgoing: 0 })
})

test('a store belongs to the replica that it was made for', async () => {
  using folder = temporaryFolder()
  const a = 'a' as ReplicaId
  const options = { group: 'sum', replica: a, members: [a], path: folder.path }
  await expect(openLmdbStore(options)).rejects.toMatchObject({ code: 'uninitialised' })
  await expect(initLmdbStore({ ...options, members: ['a', 'a'] as ReplicaId[] })).rejects.toBeInstanceOf(
    ConfigurationError,
  )
  await initLmdbStore(options)
  const foreign = await openLmdbStore({ ...options, group: 'another' }).catch((error: unknown) => error)
  expect(foreign).toBeInstanceOf(StoreError)
  expect(foreign).toMatchObject({ code: 'foreign' })
  expect(defaultSettings).toMatchObject({ heartbeatMs: expect.any(Number), maxAppendBytes: expect.any(Number) })
})

test('the bus carries messages, and says when nobody listens', async () => {
  await using nats = await startNats()
  await using bus: Bus = await connectNats({ servers: nats.url, name: 'words', waitOnFirstConnect: true })
  const heard: string[] = []
  const subscription = bus.subscribe('words.*', ({ subject, payload, replyTo }) => {
    heard.push(`${subject} ${Buffer.from(payload).toString()} ${replyTo}`)
  })
  bus.subscribe('work.>', () => heard.push('work'), { queue: 'workers' })
  await bus.flush()
  bus.publish('words.first', Buffer.from('hello'), { replyTo: 'answers.x' })
  bus.publish('work.now', Buffer.from(''))
  await expect.poll(() => heard.toSorted(), { timeout: 20_000 }).toEqual(['words.first hello answers.x', 'work'])
  subscription.unsubscribe()
  const nobody = Promise.withResolvers<void>()
  bus.subscribe('answers.>', () => {})
  bus.publish('void', Buffer.from('?'), { replyTo: 'answers.y', onNoResponders: () => nobody.resolve() })
  await nobody.promise
  expect(() => bus.publish('words.large', new Uint8Array(bus.maxPayloadBytes + 1))).toThrow(PayloadTooLargeError)
  const missing = connectNats({ servers: 'nats://127.0.0.1:1', name: 'nobody' })
  await expect(missing).rejects.toBeInstanceOf(NatsConnectionError)
  await expect(missing).rejects.toMatchObject({ code: 'no-nats' })
})

test('one process owns a file; a schedule wakes keys in their order; chance and time come from the system', async () => {
  using folder = temporaryFolder()
  const owner = new Ownership(`${folder.path}/lock`)
  expect(() => new Ownership(`${folder.path}/lock`)).toThrow(OwnedElsewhereError)
  owner.release()
  new Ownership(`${folder.path}/lock`).release()

  const schedule = new Schedule<string>()
  schedule.set('late', 20)
  schedule.set('soon', 10)
  schedule.set('never', 5)
  schedule.set('never', undefined)
  expect([schedule.nextMs(), schedule.takeDue(30, 5), schedule.nextMs()]).toEqual([10, ['soon', 'late'], undefined])

  const woken = Promise.withResolvers<number>()
  const begunMs = systemClock.nowMs()
  systemClock.after(1, () => woken.reject(new Error('it was called off'))).cancel()
  systemClock.after(5, () => woken.resolve(systemClock.nowMs()))
  expect((await woken.promise) - begunMs).toBeGreaterThanOrEqual(4)
  expect(systemClock.wallMs()).toBeGreaterThan(1.7e12)
  expect([systemRandom.bytes(12).length, Math.floor(systemRandom.fraction())]).toEqual([12, 0])
})

test('two simulated processes talk, over a network that a test may cut, and one outlives a crash', async () => {
  const simulation = new Simulation({ seed: 7, network: { ...calmNetwork, maxDelayMs: 2 }, trace: { keep: 100 } })
  const heard: string[] = []
  const server = simulation.process('server', async ({ bus, disk }) => {
    const starts = (disk.get('starts')?.length ?? 0) + 1
    await disk.commit(new Map([['starts', new Uint8Array(starts)]]))
    bus.subscribe('ask', ({ payload }) => heard.push(`${starts}: ${Buffer.from(payload).toString()}`))
  })
  const asker = simulation.process('asker', ({ clock, bus }) => {
    const ask = (): void => {
      bus.publish('ask', Buffer.from('well?'))
      clock.after(10, ask)
    }
    ask()
  })
  server.start()
  asker.start()
  await simulation.runUntil(() => heard.length > 2, { withinMs: 1_000 })
  simulation.network.partition(['server'], ['asker'])
  const before = heard.length
  await simulation.run({ untilMs: simulation.nowMs + 100 })
  expect(heard.length - before).toBeLessThan(2)
  simulation.network.heal()
  server.crash()
  server.restart()
  await simulation.runUntil(() => heard.includes('2: well?'), { withinMs: 1_000 })
  expect(simulation.trace.hash).toMatch(/./)
  await expect(simulation.runUntil(() => false, { withinMs: 10 })).rejects.toBeInstanceOf(SimulationError)
  const random = new SeededRandom(7)
  expect(new SeededRandom(7).integer(1, 1000)).toBe(random.integer(1, 1000))
})
