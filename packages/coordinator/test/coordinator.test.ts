import { encodePacket, type Message, ownerName } from '@verdict/protocol'
import type {
  LogStore,
  Membership,
  RaftEvent,
  RaftStatus,
  Replica,
  ReplicaId,
  ReplicaOptions,
  Term,
} from '@verdict/raft'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { Recorded } from '../../../test/processes/telemetry/recorded.ts'
import { type Coordinator, startCoordinator } from '../src/coordinator.ts'
import type { Applied } from '../src/core/machine/decisions.ts'
import { newestFormat } from '../src/core/machine/format.ts'
import type { CoordinatorEvent } from '../src/core/observer-event.ts'
import { type Manifest, ManifestError, parseManifest } from '../src/manifest.ts'
import { CoordinatorMetrics } from '../src/telemetry/metrics.ts'
import { ManualClock, on, replicaId, ScriptedReplica, settled, TestBus } from './leader-harness.ts'
import { activity, decision, group, id, inboxToken, instance, owner, p, participant } from './samples.ts'

/** A fake Raft whose events and status the test sets. */
class ScriptedRaft extends ScriptedReplica implements Replica<Applied> {
  stops = 0

  override status(): RaftStatus {
    const index = 7 as RaftStatus['lastIndex']
    return {
      role: 'follower',
      term: 3 as Term,
      leader: undefined,
      commitIndex: index,
      appliedIndex: index,
      lastIndex: index,
    }
  }

  addReplica(): Promise<Membership> {
    return Promise.reject(new Error('unused'))
  }

  removeReplica(): Promise<Membership> {
    return this.addReplica()
  }

  override async transferLeadership(): Promise<void> {
    await this.addReplica()
  }

  async stop(): Promise<void> {
    this.stops += 1
  }
}

const raft = vi.hoisted(() => ({
  start: (_options: unknown): Promise<unknown> => Promise.reject(new Error('not set')),
}))
vi.mock('@verdict/raft', () => ({ startReplica: (options: unknown) => raft.start(options) }))

const manifest: Manifest = parseManifest(
  JSON.stringify({ version: 1, name: 'main', incarnation: group.split('_')[1], replicas: [replicaId] }),
)
const ignored = { payload: Uint8Array.of(0), replyTo: undefined }
const statusSubject = on.status(group, replicaId, owner)

/** A coordinator on a scripted Raft. */
class Scene {
  readonly bus = new TestBus()
  readonly clock = new ManualClock()
  readonly replica = new ScriptedRaft()
  readonly events: CoordinatorEvent[] = []
  readonly store = { close: vi.fn(async () => {}) }
  private emit: (event: RaftEvent) => void = () => {}

  /** Starts it; `meanwhile` happens before Raft has started. */
  start(meanwhile: readonly RaftEvent[] = [], replica = replicaId, of = manifest): Promise<Coordinator> {
    const { bus, clock } = this
    raft.start = async (options) => {
      this.emit = (options as ReplicaOptions<Applied>).onEvent ?? this.emit
      for (const event of meanwhile) this.emit(event)
      return this.replica
    }
    return startCoordinator({
      manifest: of,
      replica,
      store: this.store as unknown as LogStore,
      world: { bus, clock, random: { bytes: (length) => new Uint8Array(length), fraction: () => 0 }, process: 'host' },
      version: '0.1.0',
      onEvent: (event) => this.events.push(event),
    })
  }

  raft(event: RaftEvent): void {
    this.emit(event)
  }

  get serves(): boolean {
    return this.bus.bring({ subject: on.group(group, owner), ...ignored }) > 0
  }

  request(message: Message, inbox = on.inbox(owner, inboxToken(1))): Message[] {
    const before = this.bus.sent.length
    this.bus.bring({ subject: statusSubject, payload: encodePacket({ request: 5, message }), replyTo: inbox })
    return this.bus.sent.slice(before).map((sent) => sent.message)
  }
}

const became = (term: number): RaftEvent => ({ kind: 'becameLeader', term: term as Term })
const lost = (term: number): RaftEvent => ({ kind: 'lostLeadership', term: term as Term, why: 'another leads' })

let scene: Scene
beforeEach(() => {
  scene = new Scene()
})

describe('R15: a replica serves only while it leads', () => {
  test('it serves from becameLeader to lostLeadership, and again in a later term', async () => {
    await scene.start()
    expect(scene.serves).toBe(false)
    scene.raft(became(3))
    expect(scene.serves).toBe(true)
    scene.raft(lost(3))
    expect(scene.serves).toBe(false)
    scene.raft(became(5))
    expect(scene.serves).toBe(true)
    expect(scene.events.filter(({ kind }) => kind === 'leading' || kind === 'steppedDown')).toEqual([
      { kind: 'leading', term: 3, unsettled: 0 },
      { kind: 'steppedDown', term: 3 },
      { kind: 'leading', term: 5, unsettled: 0 },
    ])
  })

  test.each([
    ['leads while Raft is still starting', [became(1)], true],
    ['led and lost it while Raft was still starting', [became(1), lost(1)], false],
  ] as const)('a replica that %s', async (_, meanwhile, serves) => {
    await scene.start(meanwhile)
    expect(scene.serves).toBe(serves)
  })

  test('a failed replica no longer replies, because it may hold state that it cannot read', async () => {
    await scene.start()
    expect(scene.request({ type: 'status' })).toMatchObject([
      { type: 'statusReport', format: newestFormat, newestFormat },
    ])
    scene.raft({ kind: 'failed', error: new Error('unreadable') })
    expect(scene.request({ type: 'status' })).toEqual([])
  })

  test('a new term repeats no work of the previous term', async () => {
    scene.replica.record(decision(id(1), 'committed'))
    await scene.start([became(1)])
    scene.raft(lost(1))
    scene.raft(became(2))
    scene.bus.sent.splice(0)
    await scene.clock.pass(500)
    expect(scene.bus.sent.filter(({ message }) => message.type === 'outcome')).toHaveLength(2)
  })
})

describe('the health of services', () => {
  const report = (logged: number): number => {
    const payload = encodePacket({ request: 0, message: { type: 'hello', activity: activity({ logged }) } })
    return scene.bus.bring({
      subject: on.hello(manifest.name, owner),
      payload,
      replyTo: on.inbox(owner, inboxToken(1)),
    })
  }
  const status = (): Message | undefined => scene.request({ type: 'status', instances: true }).at(-1)

  test('a new leader has the reports that clients sent while it was a follower', async () => {
    const coordinator = await scene.start()
    report(2)
    expect(scene.bus.sent).toEqual([])
    expect(status()).not.toHaveProperty('activity')
    scene.raft(became(3))
    report(3)
    scene.raft(lost(3))
    scene.raft(became(4))
    expect(status()).toMatchObject({ activity: { total: { logged: 5 } } })
    await coordinator.stop()
    expect(report(1)).toBe(0)
  })

  test('a status that is too large for the bus drops the list of transactions, and keeps the numbers', async () => {
    await scene.start([became(3)])
    const listed = { id: id(1), outcome: 'committed', atMs: 0, participants: [p] } as const
    const reported = activity({ logged: 50, transactions: Array.from({ length: 50 }, () => listed) })
    const payload = encodePacket({ request: 0, message: { type: 'hello', activity: reported } })
    scene.bus.bring({ subject: on.hello(manifest.name, owner), payload, replyTo: undefined })
    expect(status()).toHaveProperty('activity.transactions.length', 50)
    scene.bus.maxPayloadBytes = 2_000
    expect(status()).toMatchObject({ activity: { total: { logged: 50 }, transactions: [] } })
  })

  test('a status that is too large for the bus lists fewer services, and keeps their number', async () => {
    await scene.start([became(3)])
    for (let number = 0; number < 100; number += 1) {
      const message = { type: 'instanceReport', instance: instance(p), version: '0.4.0', prepared: 0 } as const
      const subject = on.vote(group, participant(`service-${number}`))
      scene.bus.bring({ subject, payload: encodePacket({ request: 0, message }), replyTo: undefined })
    }
    scene.bus.maxPayloadBytes = 2_000
    expect(status()).toMatchObject({ type: 'statusReport', survey: { known: 100, services: [{}] } })
  })
})

describe('hello while no replica leads', () => {
  const welcomes = (message: Message = { type: 'hello', leaderless: true }, as = owner): Message[] => {
    const before = scene.bus.sent.length
    const payload = encodePacket({ request: 5, message })
    scene.bus.bring({ subject: on.hello(manifest.name, owner), payload, replyTo: on.inbox(as, inboxToken(1)) })
    return scene.bus.sent.slice(before).map((sent) => sent.message)
  }
  const leader = (id: string | undefined): RaftEvent => ({
    kind: 'leaderChanged',
    term: 4 as Term,
    leader: id as ReplicaId | undefined,
  })

  test('is answered after a second without a leader, until there is one', async () => {
    scene.replica.members = { voters: [replicaId, 'r2' as ReplicaId], learners: ['r3' as ReplicaId] }
    await scene.start()
    await scene.clock.pass(999)
    expect(welcomes()).toEqual([])
    await scene.clock.pass(1)
    expect(welcomes()).toMatchObject([{ type: 'welcome', group, replicas: [replicaId, 'r2', 'r3'], leads: false }])
    scene.raft(leader('r2'))
    expect(welcomes()).toEqual([])
    scene.raft(leader(undefined))
    await scene.clock.pass(500)
    scene.raft(leader('r2'))
    await scene.clock.pass(5_000)
    expect(welcomes()).toEqual([])
  })

  test('is answered only if it allows that, because other clients assume that every reply is from a leader', async () => {
    await scene.start()
    await scene.clock.pass(1_000)
    expect(welcomes({ type: 'hello' })).toEqual([])
    expect(welcomes({ type: 'status' })).toEqual([])
    expect(welcomes(undefined, ownerName('reporting'))).toEqual([])
  })

  test('is answered by a leader as to any client', async () => {
    await scene.start([leader(replicaId), became(1)])
    const [answer, ...others] = welcomes()
    expect(answer).toMatchObject({ type: 'welcome' })
    expect(answer).not.toHaveProperty('leads')
    expect(others).toEqual([])
  })

  test('is not answered by a replica that was removed, nor by one that failed', async () => {
    scene.replica.members = { voters: ['r2' as ReplicaId], learners: [] }
    await scene.start()
    await scene.clock.pass(1_000)
    expect(welcomes()).toEqual([])
    scene.replica.members = { voters: [replicaId], learners: [] }
    expect(welcomes()).toHaveLength(1)
    scene.raft({ kind: 'failed', error: new Error('disk') })
    scene.raft(leader(undefined))
    await scene.clock.pass(1_000)
    expect(welcomes()).toEqual([])
  })
})

test('a replica that the manifest does not name is refused, and its store is closed', async () => {
  await expect(scene.start([], 'r9' as ReplicaId)).rejects.toThrow(ManifestError)
  expect(scene.store.close).toHaveBeenCalledOnce()
})

test('a replica of a group that was made with a later format is refused, before it has touched anything', async () => {
  const later = { ...manifest, format: newestFormat + 1 }
  await expect(scene.start([], replicaId, later)).rejects.toThrow(
    `The group was created with format ${newestFormat + 1}, but this program reads formats up to ${newestFormat}.`,
  )
})

test('a replica returns an applied record whether it leads or not', async () => {
  scene.replica.record(decision(id(1), 'aborted'))
  const coordinator = await scene.start()
  expect(coordinator.record(id(1))).toMatchObject({ outcome: 'aborted' })
  expect(coordinator.record(id(2))).toBeUndefined()
})

describe('status', () => {
  test('is reported by every replica, leading or not', async () => {
    scene.replica.record(decision(id(1), 'committed'))
    await scene.start()
    expect(scene.request({ type: 'status' })).toMatchObject([
      {
        type: 'statusReport',
        role: 'follower',
        unsettled: 1,
        underway: 0,
        inDoubt: [{ id: id(1), outcome: 'committed' }],
      },
    ])
  })

  test('has the replicas that the leader misses, and why they have stopped', async () => {
    await scene.start()
    const follower = { matchIndex: 7 as RaftStatus['lastIndex'], silentMs: 9_000, isSilent: true }
    const followers = [
      { ...follower, replica: 'r2' as ReplicaId, stopped: 'full' as const },
      { ...follower, replica: 'r3' as ReplicaId },
      { ...follower, replica: 'r4' as ReplicaId, isSilent: false },
    ]
    vi.spyOn(scene.replica, 'status').mockReturnValue({ ...scene.replica.status(), role: 'leader', followers })
    const silent = [
      { replica: 'r2', silentMs: 9_000, farewell: 'full' },
      { replica: 'r3', silentMs: 9_000 },
    ]
    expect(scene.request({ type: 'status' })).toMatchObject([{ silent }])
  })

  test('has the clock, and how long flushes take', async () => {
    await scene.start()
    expect(scene.request({ type: 'status' })[0]).not.toHaveProperty('flushMs')
    for (const flushMs of [8, 8, 16]) scene.raft({ kind: 'appended', entries: 1, flushMs })
    expect(scene.request({ type: 'status' })).toMatchObject([{ wallMs: Math.round(scene.clock.wallMs()), flushMs: 9 }])
  })

  test('has the running instances only if they are requested, and at the leader', async () => {
    await scene.start()
    expect(scene.request({ type: 'status', instances: true })[0]).not.toHaveProperty('instances')
    scene.raft(became(1))
    expect(scene.request({ type: 'status' })[0]).not.toHaveProperty('instances')
    expect(scene.request({ type: 'status', instances: true }).at(-1)).toMatchObject({ instances: [] })
  })

  test('is sent only to an inbox of the requester', async () => {
    await scene.start()
    expect(scene.request({ type: 'status' }, on.inbox(ownerName('reporting'), inboxToken(1)))).toEqual([])
  })

  test.each([
    [100_000, 40],
    [4_000, 10],
    [1_000, 1],
    [330, 0],
  ])(
    'is reported with all counts, and with as much of the lists as a message of %i bytes carries',
    async (most, listed) => {
      for (let number = 0; number < 40; number += 1) scene.replica.record(decision(id(number), 'committed'))
      await scene.start()
      scene.bus.maxPayloadBytes = most
      const [report] = scene.request({ type: 'status' })
      if (report?.type !== 'statusReport') throw new Error('no status report was sent')
      expect([report.unsettled, report.inDoubt.length]).toEqual([40, listed])
    },
  )

  test('counts and drops a damaged request, and names its sender', async () => {
    const replyTo = on.inbox(owner, inboxToken(1))
    using recorded = new Recorded()
    await scene.start()
    scene.bus.bring({ subject: statusSubject, payload: Uint8Array.of(1, 2, 3), replyTo })
    expect(scene.events).toMatchObject([{ kind: 'unusableMessage', sender: owner }])
    expect(scene.bus.sent).toEqual([])
    const [point] = await recorded.points('verdict.messages.unusable')
    expect(point).toMatchObject({ value: 1, attributes: { 'verdict.replica': replicaId, 'verdict.sender': owner } })
  })

  test('counts a readable but invalid request, and replies with a failure', async () => {
    await scene.start()
    expect(scene.request({ type: 'look', ids: [id(1)] })).toMatchObject([
      { type: 'failure', code: 'malformed-message' },
    ])
    expect(scene.events).toMatchObject([{ kind: 'unusableMessage' }])
  })
})

describe('the gauges of transactions in doubt', () => {
  let recorded: Recorded
  beforeEach(() => {
    recorded = new Recorded()
  })
  afterEach(() => recorded[Symbol.dispose]())

  const valuesOf = async (): Promise<unknown[]> => {
    const names = ['verdict.coordinator.in_doubt', 'verdict.coordinator.in_doubt.age', 'verdict.coordinator.underway']
    const points = await Promise.all(names.map((name) => recorded.points(name)))
    return points.map(([point]) => point?.value)
  }

  test('are reported only by the leader, with the count and the age of the oldest', async () => {
    const nowMs = scene.clock.wallMs()
    scene.replica.record({ ...decision(id(1), 'committed'), decidedAtMs: nowMs - 5_000 })
    scene.replica.record({ ...decision(id(2), 'committed'), decidedAtMs: nowMs - 9_000 })
    await scene.start()
    expect(await valuesOf()).toEqual([0, 0, 0])
    scene.raft(became(3))
    expect(await valuesOf()).toEqual([2, 5, 0])
    scene.raft(lost(3))
    expect(await valuesOf()).toEqual([0, 0, 0])
  })

  test('are zero when no transaction is in doubt', async () => {
    await scene.start([became(1)])
    expect(await valuesOf()).toEqual([0, 0, 0])
  })

  test('are no longer read after a stop', async () => {
    const end = vi.fn()
    vi.spyOn(CoordinatorMetrics.prototype, 'observe').mockReturnValueOnce(end)
    const coordinator = await scene.start([became(1)])
    expect(end).not.toHaveBeenCalled()
    await coordinator.stop()
    expect(end).toHaveBeenCalledOnce()
  })

  test('are not read after a failed start', async () => {
    const end = vi.fn()
    vi.spyOn(CoordinatorMetrics.prototype, 'observe').mockReturnValueOnce(end)
    const failing = (): never => {
      throw new Error('no start')
    }
    vi.spyOn(scene.bus, 'subscribe').mockImplementationOnce(failing)
    await expect(scene.start()).rejects.toThrow('no start')
    expect(end).toHaveBeenCalledOnce()
    expect(scene.replica.stops).toBe(1)
  })
})

describe('stopping', () => {
  test('a stopped replica receives no messages, no longer leads, and stops Raft once', async () => {
    const coordinator = await scene.start([became(1)])
    await Promise.all([coordinator.stop(), coordinator.stop()])
    scene.raft(became(2))
    expect(scene.serves).toBe(false)
    expect(scene.bus.bring({ subject: statusSubject, ...ignored })).toBe(0)
    expect(scene.bus.bring({ subject: on.vote(group, p), ...ignored })).toBe(0)
    expect(scene.replica.stops).toBe(1)
    await settled()
    expect(scene.clock.pending).toBe(0)
  })
})
