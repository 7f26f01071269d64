import type { Bus, BusMessage, Clock, Timer } from '@verdict/runtime'
import type { Disk, SimulatedDisk } from '@verdict/runtime/simulated'
import type { ConsensusName } from '../src/core/log/entry.ts'
import {
  type RaftEvent,
  type RaftSettings,
  type Replica,
  type ReplicaId,
  type StateMachine,
  startReplica,
} from '../src/index.ts'
import { initSimulatedStore, openSimulatedStore } from '../src/store/simulated-store.ts'
import { machine } from './scene.ts'

/** Turns of the event loop after which everything has happened that needs no time. */
const maxTurns = 100
/** Time passes in steps of a tick, because a replica takes a larger jump for its own suspension. */
const stepMs = 25
/** Upper limit of an election. */
const electionMs = 3_000

/** A clock that the test advances. */
class ManualClock implements Clock {
  private time = 0
  private timers: { readonly atMs: number; readonly callback: () => void }[] = []

  nowMs(): number {
    return this.time
  }

  wallMs(): number {
    return this.time
  }

  after(delayMs: number, callback: () => void): Timer {
    const timer = { atMs: this.time + delayMs, callback }
    this.timers.push(timer)
    return {
      cancel: () => {
        this.timers = this.timers.filter((other) => other !== timer)
      },
    }
  }

  pass(ms: number): void {
    this.time += ms
    const due = this.timers.filter(({ atMs }) => atMs <= this.time)
    this.timers = this.timers.filter(({ atMs }) => atMs > this.time)
    for (const { callback } of due) callback()
  }
}

/** A write that the test completes. */
export interface Held {
  readonly end: (error?: Error) => void
}

/** A disk in memory whose speed the test determines. */
class HeldDisk implements Disk, Pick<SimulatedDisk, 'name' | 'snapshot' | 'restore'> {
  readonly name = 'memory'
  /** While defined, the test completes the writes. */
  held: Held[] | undefined
  private contents: ReadonlyMap<string, Uint8Array> = new Map()

  get(key: string): Uint8Array | undefined {
    return this.contents.get(key)
  }

  list(prefix = ''): readonly (readonly [key: string, value: Uint8Array])[] {
    const found = [...this.contents].filter(([key]) => key.startsWith(prefix))
    return found.toSorted(([one], [other]) => (one < other ? -1 : 1))
  }

  async commit(changes: ReadonlyMap<string, Uint8Array | undefined>): Promise<void> {
    const { held } = this
    if (held !== undefined) {
      await new Promise<void>((resolve, reject) => {
        held.push({ end: (error) => (error === undefined ? resolve() : reject(error)) })
      })
    }
    const contents = new Map(this.contents)
    for (const [key, value] of changes) {
      if (value === undefined) contents.delete(key)
      else contents.set(key, value)
    }
    this.contents = contents
  }

  snapshot(): ReadonlyMap<string, Uint8Array> {
    return this.contents
  }

  restore(contents: ReadonlyMap<string, Uint8Array>): void {
    this.contents = contents
  }
}

/** A group in this process, with real promises and turns of the event loop. The test controls clock, disks and bus. */
export class Group {
  readonly clock = new ManualClock()
  readonly disks = new Map<string, HeldDisk>()
  readonly replicas = new Map<string, Replica<string>>()
  readonly events: (RaftEvent & { readonly on: string })[] = []
  readonly members: readonly ReplicaId[]
  /** Replicas without a connection to the others. */
  readonly cut = new Set<string>()
  private readonly handlers = new Map<string, (message: BusMessage) => void>()

  private constructor(size: number) {
    this.members = Array.from({ length: size }, (_, index) => `n${index + 1}` as ReplicaId)
  }

  static async start(
    size: number,
    settings: Partial<RaftSettings> = {},
    machineOf: (id: ReplicaId) => StateMachine<string> = () => machine,
    consensus: ConsensusName = 'raft',
  ): Promise<Group> {
    const group = new Group(size)
    for (const [index, id] of group.members.entries()) {
      const disk = new HeldDisk()
      const identity = { group: 'g', replica: id, members: group.members }
      initSimulatedStore({ ...identity, disk, consensus })
      group.disks.set(id, disk)
      const replica = await startReplica({
        id,
        store: openSimulatedStore({ ...identity, disk }),
        machine: machineOf(id),
        world: {
          clock: group.clock,
          random: { bytes: (length) => new Uint8Array(length), fraction: () => index / size },
          bus: group.bus(),
        },
        settings,
        subject: (from, to) => `raft.${from}.${to}`,
        onEvent: (event) => group.events.push({ ...event, on: id }),
      })
      group.replicas.set(id, replica)
    }
    return group
  }

  /** Returns the leader once one is ready to serve. `besides` is excluded. */
  async leader(besides?: string): Promise<{ id: ReplicaId; replica: Replica<string>; disk: HeldDisk }> {
    const ready = (): string | undefined =>
      this.events.findLast(({ kind, on }) => kind === 'becameLeader' && on !== besides)?.on
    for (let passedMs = 0; passedMs < electionMs && ready() === undefined; passedMs += stepMs) await this.pass(stepMs)
    const id = ready() as ReplicaId
    const [replica, disk] = [this.replicas.get(id), this.disks.get(id)]
    if (replica === undefined || disk === undefined) throw new Error('No replica was elected.')
    await this.waitUntilIdle()
    return { id, replica, disk }
  }

  async pass(ms: number): Promise<void> {
    for (let passedMs = 0; passedMs < ms; passedMs += stepMs) {
      this.clock.pass(Math.min(stepMs, ms - passedMs))
      await this.waitUntilIdle()
    }
  }

  /** Resolves when everything has happened that needs no time. */
  async waitUntilIdle(): Promise<void> {
    for (let turn = 0; turn < maxTurns; turn += 1) await new Promise((resolve) => setImmediate(resolve))
  }

  /** Delivers a message under the name of a replica. */
  deliver(from: string, to: string, payload: Uint8Array): void {
    this.handlers.get(to)?.({ subject: `raft.${from}.${to}`, payload, replyTo: undefined })
  }

  async stop(): Promise<void> {
    let left = this.replicas.size
    const stopped = [...this.replicas.values()].map((replica) => replica.stop().finally(() => left--))
    while (left > 0) await this.pass(stepMs)
    await Promise.all(stopped)
  }

  /** The bus of a replica. It delivers all messages whose subject ends in the subscriber's id. */
  private bus(): Bus {
    return {
      maxPayloadBytes: 1024 * 1024,
      publish: (subject, payload) => {
        const [, from = '', to = ''] = subject.split('.')
        if (this.cut.has(from) || this.cut.has(to)) return
        setImmediate(() => this.handlers.get(to)?.({ subject, payload, replyTo: undefined }))
      },
      subscribe: (subject, handler) => {
        const to = subject.split('.').at(-1) ?? ''
        this.handlers.set(to, handler)
        return { unsubscribe: () => this.handlers.delete(to) }
      },
      flush: () => Promise.resolve(),
      close: () => Promise.resolve(),
      [Symbol.asyncDispose]: () => Promise.resolve(),
    }
  }
}

/** Resolves with the results of promises, errors as values. */
export function outcomes(...promises: readonly Promise<unknown>[]): Promise<unknown[]> {
  return Promise.all(promises.map((promise) => promise.catch((error: unknown) => error)))
}
