import {
  type Answer,
  type Decision,
  decodePacket,
  encodePacket,
  type Message,
  namespace,
  type Order,
  type OwnerName,
  type ParticipantName,
  parseGroupId,
  subjects,
  type TransactionId,
} from '@verdict/protocol'
import type { LogIndex, Membership, MembershipChange, ReplicaId } from '@verdict/raft'
import {
  type Bus,
  type BusMessage,
  type Clock,
  PayloadTooLargeError,
  type PublishOptions,
  type Subscription,
  type Timer,
  type World,
} from '@verdict/runtime'
import { type Command, decodeCommand, encodeCommand } from '../src/core/machine/command.ts'
import { type Applied, currentVersion, decisions } from '../src/core/machine/decisions.ts'
import { newestFormat } from '../src/core/machine/format.ts'
import type { CoordinatorEvent } from '../src/core/observer-event.ts'
import { type CoordinatorSettings, defaultSettings } from '../src/core/settings.ts'
import { Leader } from '../src/leader/leader.ts'
import type { LeaderPorts } from '../src/leader/leader-context.ts'
import { Publisher } from '../src/leader/publisher.ts'
import { defaultKeptEpochs } from '../src/manifest.ts'
import { Instrumentation } from '../src/telemetry/instrumentation.ts'
import { type MemorySpace, newGroup } from './memory-space.ts'
import { group, inboxToken, owner } from './samples.ts'

const verdict = namespace()
export const on: ReturnType<typeof subjects> = subjects(verdict)
export const replicaId: ReplicaId = 'r1' as ReplicaId

/** A clock that the test advances. */
export class ManualClock implements Clock {
  private time = 1_000
  private timers: { readonly atMs: number; readonly callback: () => void }[] = []

  nowMs(): number {
    return this.time
  }

  wallMs(): number {
    return 1_700_000_000_000.5 + this.time
  }

  after(delayMs: number, callback: () => void): Timer {
    const timer = { atMs: this.time + delayMs, callback }
    this.timers.push(timer)
    return {
      cancel: () => this.timers.splice(0, this.timers.length, ...this.timers.filter((other) => other !== timer)),
    }
  }

  get pending(): number {
    return this.timers.length
  }

  /** Lets time pass, with every timer on its way; promises settle in between. */
  async pass(ms: number): Promise<void> {
    const untilMs = this.time + ms
    for (;;) {
      const [next] = this.timers.toSorted((a, b) => a.atMs - b.atMs)
      if (next === undefined || next.atMs > untilMs) break
      this.timers = this.timers.filter((other) => other !== next)
      this.time = Math.max(this.time, next.atMs)
      next.callback()
      await settled()
    }
    this.time = untilMs
  }
}

/** Every promise that could settle has settled. */
export function settled(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve))
}

export interface Sent {
  readonly subject: string
  readonly request: number
  readonly message: Message
  readonly options: PublishOptions | undefined
}

/** A bus whose only other end is the test. */
export class TestBus implements Bus {
  maxPayloadBytes = 1024 * 1024
  /** What was published, read back as a receiver would read it. */
  readonly sent: Sent[] = []
  private readonly handlers = new Map<string, Set<(message: BusMessage) => void>>()

  publish(subject: string, payload: Uint8Array, options?: PublishOptions): void {
    if (payload.length > this.maxPayloadBytes)
      throw new PayloadTooLargeError(subject, payload.length, this.maxPayloadBytes)
    this.sent.push({ subject, ...decodePacket(payload), options })
  }

  subscribe(subject: string, handler: (message: BusMessage) => void): Subscription {
    const handlers = this.handlers.get(subject) ?? new Set()
    this.handlers.set(subject, handlers.add(handler))
    return { unsubscribe: () => handlers.delete(handler) }
  }

  /** Delivers a message to its subscribers. Returns how many there were. */
  bring(message: BusMessage): number {
    const tokens = message.subject.split('.')
    const matches = (filter: string): boolean => {
      const wanted = filter.split('.')
      return (
        wanted.length === tokens.length &&
        wanted.every((token, position) => token === '*' || token === tokens[position])
      )
    }
    const handlers = [...this.handlers].flatMap(([filter, of]) => (matches(filter) ? [...of] : []))
    for (const handle of handlers) handle(message)
    return handlers.length
  }

  flush(): Promise<void> {
    return Promise.resolve()
  }

  close(): Promise<void> {
    return Promise.resolve()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

type LeadingReplica = LeaderPorts['replica']

/**
 * A log of one: what is proposed is applied at once, unless the test holds it, loses it or puts something before it.
 */
export class ScriptedReplica implements LeadingReplica {
  readonly space: MemorySpace
  readonly proposed: Command[] = []
  members: Membership = { voters: [replicaId], learners: [] }
  readonly changes: MembershipChange[] = []
  readonly transfers: (ReplicaId | undefined)[] = []
  /** Whether proposals wait for `release`. */
  held = false
  /** Whether proposals are applied at once, but their proposer gets the result only after `release`. */
  slow = false
  /** What proposals are rejected with, instead of being applied. */
  refusal: Error | undefined
  /** Whether confirmations of leadership wait for `confirm`. */
  unconfirmed = false
  private readonly log: { index: number }
  private waiting: (() => void)[] = []
  private confirmations: { readonly resolve: () => void; readonly reject: (why: Error) => void }[] = []

  /**
   * Another replica of the same log, where one is given: both apply to one space. Otherwise that of a new group, of
   * this format.
   */
  constructor(other?: ScriptedReplica, format?: number) {
    this.space = other?.space ?? newGroup(format)
    this.log = other?.log ?? { index: 0 }
  }

  propose(bytes: Uint8Array): Promise<Applied> {
    this.proposed.push(decodeCommand(bytes))
    if (this.refusal !== undefined) return Promise.reject(this.refusal)
    if (this.slow) {
      const applied = this.apply(bytes)
      return new Promise((resolve) => this.waiting.push(() => resolve(applied)))
    }
    if (!this.held) return Promise.resolve(this.apply(bytes))
    return new Promise((resolve, reject) =>
      this.waiting.push(() => (this.refusal === undefined ? resolve(this.apply(bytes)) : reject(this.refusal))),
    )
  }

  status(): { readonly appliedIndex: number } {
    return { appliedIndex: this.log.index }
  }

  membership(): Membership {
    return this.members
  }

  /** The test sets the members. */
  changeMembership(change: MembershipChange): Promise<Membership> {
    this.changes.push(change)
    return this.refusal === undefined ? Promise.resolve(this.members) : Promise.reject(this.refusal)
  }

  transferLeadership(to?: ReplicaId): Promise<void> {
    this.transfers.push(to)
    return this.refusal === undefined ? Promise.resolve() : Promise.reject(this.refusal)
  }

  confirmLeadership(): Promise<void> {
    if (!this.unconfirmed) return Promise.resolve()
    return new Promise((resolve, reject) => this.confirmations.push({ resolve, reject }))
  }

  /** Applies a command of another proposer, an earlier leader for example. */
  apply(command: Uint8Array): Applied {
    this.log.index += 1
    return decisions.apply(this.space, this.log.index as LogIndex, command)
  }

  record(decision: Decision): void {
    this.apply(encodeCommand({ kind: 'decide', decision }))
  }

  release(): void {
    for (const go of this.waiting.splice(0)) go()
  }

  confirm(): void {
    for (const { resolve } of this.confirmations.splice(0)) resolve()
  }

  depose(): void {
    for (const { reject } of this.confirmations.splice(0)) reject(new Error('Leadership is lost.'))
  }
}

/**
 * A leader's settings, and the fields of its group's manifest. The group has the manifest's format, unless a replica is
 * given that has another.
 */
export type HarnessSettings = Partial<CoordinatorSettings> & {
  readonly keptEpochs?: number
  readonly format?: number
  /** The term that it leads. Default 3. */
  readonly term?: number
}

const nothing = (): number => 0
const gauges = {
  underway: nothing,
  inDoubt: nothing,
  oldestInDoubtMs: nothing,
  hazardous: nothing,
  troubles: nothing,
  sessions: nothing,
  claims: nothing,
}

/** A leader with the test all around it. */
export class LeaderHarness {
  readonly clock = new ManualClock()
  readonly bus = new TestBus()
  readonly replica: ScriptedReplica
  readonly events: CoordinatorEvent[] = []
  readonly leader: Leader
  private requests = 0

  constructor(
    { keptEpochs = defaultKeptEpochs, format = newestFormat, term = 3, ...settings }: HarnessSettings = {},
    scripted: ScriptedReplica = new ScriptedReplica(undefined, format),
  ) {
    this.replica = scripted
    const { bus, clock, replica } = this
    const world: World = { bus, clock, random: { bytes: (length) => new Uint8Array(length), fraction: () => 0 } }
    const instrumentation = new Instrumentation(replicaId, clock, gauges)
    // The gauges belong to a coordinator, and the harness has none.
    instrumentation.stop()
    const observe = (event: CoordinatorEvent): void => {
      instrumentation.noticed(event)
      this.events.push(event)
    }
    const tooLarge = (subject: string, why: string): void => observe({ kind: 'unsendableMessage', subject, why })
    this.leader = new Leader({
      world,
      namespace: verdict,
      subjects: on,
      group,
      manifest: { version: 1, ...parseGroupId(group), replicas: [replicaId], keptEpochs, format },
      self: replicaId,
      replica,
      publisher: new Publisher({ bus, subjects: on, group, replica: replicaId, instrumentation, tooLarge }),
      term,
      machineVersion: currentVersion,
      settings: { ...defaultSettings, ...settings },
      instrumentation,
      observe,
    })
  }

  /** A leader that has just begun, and has sent only its announcement. */
  static leading(
    settings: HarnessSettings = {},
    before: (harness: LeaderHarness) => void = () => {},
    scripted?: ScriptedReplica,
  ): LeaderHarness {
    const harness = new LeaderHarness(settings, scripted)
    before(harness)
    harness.leader.start()
    return harness
  }

  /** Sends the request of a client to the group; returns the number of its request. */
  request(
    message: Message,
    { subject = on.group(group, owner), inbox = on.inbox(owner, inboxToken(1)), request = 0 } = {},
  ): number {
    const number = request || ++this.requests
    this.bus.bring({ subject, payload: encodePacket({ request: number, message }), replyTo: inbox || undefined })
    return number
  }

  look(ids: readonly TransactionId[], as: OwnerName = owner): number {
    return this.request({ type: 'look', ids }, { subject: on.look(group, as), inbox: on.inbox(as, inboxToken(1)) })
  }

  get operateSubject(): string {
    return on.operate(group, owner)
  }

  /** Sends the command of an operator. */
  order(of: TransactionId, order: Order, as: OwnerName = owner): number {
    const message = { type: 'operate', id: of, order } as const
    return this.request(message, { subject: on.operate(group, as), inbox: on.inbox(as, inboxToken(1)) })
  }

  /** Sends a message as this participant. */
  sendAs(participant: ParticipantName, message: Message): void {
    this.publish(on.vote(group, participant), message)
  }

  publish(subject: string, message: Message): void {
    this.bus.bring({ subject, payload: encodePacket({ request: 0, message }), replyTo: undefined })
  }

  /** What was sent since the last time, of some type. */
  take<T extends Message['type']>(type: T): (Omit<Sent, 'message'> & { message: Extract<Message, { type: T }> })[] {
    const taken = this.bus.sent.filter(({ message }) => message.type === type)
    const rest = this.bus.sent.filter(({ message }) => message.type !== type)
    this.bus.sent.splice(0, this.bus.sent.length, ...rest)
    return taken as (Omit<Sent, 'message'> & { message: Extract<Message, { type: T }> })[]
  }

  /** The answers to a request. */
  answers(request: number): Answer[] {
    return this.bus.sent
      .filter((sent) => sent.request === request && sent.subject.includes('.ans.'))
      .map(({ message }) => message as Answer)
  }

  /** The answers to a commit or abort, without their cost. */
  decided(request: number): unknown[] {
    return this.answers(request).map((message) => {
      if (message.type !== 'decided') return message
      const { took: _, ...answer } = { took: undefined, ...message.answer }
      return answer
    })
  }

  proposals<K extends Command['kind']>(kind: K): Extract<Command, { kind: K }>[] {
    return this.replica.proposed.filter((command) => command.kind === kind) as Extract<Command, { kind: K }>[]
  }
}
