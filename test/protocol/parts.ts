import {
  type DecisionRecord,
  isOnePhase,
  logParticipant,
  type ParticipantName,
  type TransactionId,
} from '@verdict/protocol'
import { InternedValues } from './interned-values.ts'
import { holdsLease, leased, passing } from './lease.ts'
import { newSpace, recordIn, type Space } from './log.ts'
import type { ModelMessage } from './message.ts'
import { idOf } from './names.ts'
import { advanceParticipant } from './participant.ts'
import { newParticipant, type Participant, type ParticipantEvent, participantIdles } from './participant-state.ts'
import { advanceReplica, newReplica, type Replica, type ReplicaEvent, replicaIdles } from './replica.ts'
import { advanceRun, newRun, type Run, type RunEvent, runIdles } from './run.ts'
import type { Faults, Scenario } from './scenario.ts'
import { at, type State, type Successor } from './state.ts'
import { Steps, type Way } from './steps.ts'

export interface Circumstances {
  readonly term: number
  readonly left: Faults
}

const wordBits = 16
export const logSlot = 1
export const replicaSlot = 2
export const replicas = 2
export const participantSlot = replicaSlot + replicas

/** The parts of a scenario, each with the table of its steps, and the accessors that read them from a state. */
export class Parts {
  readonly id: TransactionId
  readonly scenario: Scenario
  protected readonly mails = new InternedValues<ModelMessage>()
  protected readonly allCircumstances = new InternedValues<Circumstances>()
  protected readonly spaces = new InternedValues<Space>()
  protected readonly replicaSteps: Steps<Replica, ReplicaEvent>
  protected readonly participantSteps: readonly Steps<Participant, ParticipantEvent>[]
  protected readonly runSteps: readonly Steps<Run, RunEvent>[]
  protected readonly indexes: ReadonlyMap<ParticipantName, number>
  protected readonly runSlot: number
  protected readonly wordSlot: number
  protected readonly numbers = new Map<number, number>()
  protected readonly records = new Map<number, DecisionRecord | undefined>()

  constructor(scenario: Scenario) {
    this.scenario = scenario
    const id = idOf(scenario.mark)
    this.id = id
    this.replicaSteps = new Steps(
      this.mails,
      (replica, event, send) => advanceReplica(replica, event, id, send),
      (replica) => replicaIdles(replica, scenario),
    )
    this.participantSteps = scenario.participants.map(
      (behavior) =>
        new Steps(
          this.mails,
          (participant, event, send, choose) => advanceParticipant(participant, event, id, behavior, send, choose),
          (participant) => participantIdles(participant, behavior),
        ),
    )
    this.runSteps = scenario.runs.map(
      (plan) =>
        new Steps(
          this.mails,
          (run, event, send) => advanceRun(run, event, id, plan, send),
          (run) => runIdles(run, plan),
        ),
    )
    this.indexes = new Map(scenario.participants.map(({ name }, index) => [name, index]))
    this.runSlot = participantSlot + this.participantSteps.length
    this.wordSlot = this.runSlot + this.runSteps.length
  }

  /** Where everything begins. */
  protected start(): State {
    const { participants, faults } = this.scenario
    const space = this.isUnderLease ? leased : newSpace()
    const elected = this.replicaSteps.numberOf(newReplica())
    const [first] = this.replicaSteps.ways(elected, this.replicaSteps.eventOf({ kind: 'elected', term: 1, space }))
    const start = [
      this.allCircumstances.numberOf({ term: 1, left: faults }),
      this.spaces.numberOf(space),
      first?.next ?? elected,
      elected,
      ...participants.map(({ name, instances, handles }, index) =>
        this.stepsAt(this.participantSteps, index).numberOf(newParticipant(name, instances, handles)),
      ),
      ...this.runSteps.map((steps, index) => steps.numberOf(newRun(index))),
    ]
    // Like every message it may arrive at any moment, or never.
    const passes = this.isUnderLease ? [this.mails.numberOf({ to: 'log', term: 0, command: passing })] : []
    return this.withMails(start, passes)
  }

  /** Whether the client holds a lock, and commits under it. */
  get isUnderLease(): boolean {
    return this.scenario.runs.some(({ isUnderLease }) => isUnderLease)
  }

  /** Whether operations call other participants. */
  get isChain(): boolean {
    return this.scenario.runs.some(({ relays }) => relays)
  }

  /** Whether the lock is still the client's, as the log has it. */
  holdsLease(state: State): boolean {
    return holdsLease(this.spaceIn(state))
  }

  /** Whether a step is taken by a client, or receives a client's message. */
  isOfClient(step: Successor, before: State): boolean {
    const mail = step.delivered === undefined ? undefined : this.mail(step.delivered)
    if (mail?.to === 'group' && mail.from === 'run') return true
    return this.runSteps.some((_, index) => step.state[this.runSlot + index] !== before[this.runSlot + index])
  }

  /** Whether its one participant decides it, and no group (rule R9). */
  get isLone(): boolean {
    const listed = [
      ...this.scenario.participants.map(({ name }) => name),
      ...(this.isUnderLease ? [logParticipant] : []),
    ]
    return isOnePhase(
      this.id,
      listed.map((participant) => ({ participant })),
    )
  }

  /** Whether some database has lost what it had promised to keep. */
  hasLost(state: State): boolean {
    return this.circumstances(state).left.lostBranches < this.scenario.faults.lostBranches
  }

  circumstances(state: State): Circumstances {
    return this.allCircumstances.at(at(state, 0))
  }

  /** The record in the log. */
  record(state: State): DecisionRecord | undefined {
    const number = at(state, logSlot)
    if (!this.records.has(number)) this.records.set(number, recordIn(this.spaces.at(number), this.id))
    return this.records.get(number)
  }

  participants(state: State): readonly Participant[] {
    return this.participantSteps.map((steps, index) => steps.at(at(state, participantSlot + index)))
  }

  runs(state: State): readonly Run[] {
    return this.runSteps.map((steps, index) => steps.at(at(state, this.runSlot + index)))
  }

  mail(number: number): ModelMessage {
    return this.mails.at(number)
  }

  /** Caches the number of an event, so that the event need not be built and serialized again. */
  protected numbered(one: number, other: number, number: () => number): number {
    const key = one * 2 ** 20 + other
    const known = this.numbers.get(key)
    if (known !== undefined) return known
    const fresh = number()
    this.numbers.set(key, fresh)
    return fresh
  }

  protected afterWay(state: State, slot: number, { next, sent }: Way): State {
    const after = this.withMails(state, sent)
    after[slot] = next
    return after
  }

  protected withMails(state: State, sent: readonly number[]): number[] {
    const after = state.slice()
    for (const number of sent) this.addMail(after, number)
    return after
  }

  protected addMail(state: number[], number: number): void {
    const word = this.wordSlot + Math.floor(number / wordBits)
    while (state.length <= word) state.push(0)
    state[word] = (state[word] ?? 0) | (1 << (number % wordBits))
  }

  protected hasMail(state: State, number: number): boolean {
    const bits = state[this.wordSlot + Math.floor(number / wordBits)] ?? 0
    return (bits & (1 << (number % wordBits))) !== 0
  }

  protected hasMails(state: State, numbers: readonly number[]): boolean {
    for (const number of numbers) if (!this.hasMail(state, number)) return false
    return true
  }

  /** The numbers of the messages that a state has and `before` lacks, in ascending order. */
  protected mailsIn(state: State, before: State = []): number[] {
    const numbers: number[] = []
    for (let word = this.wordSlot; word < state.length; word += 1) {
      // Each round takes the lowest bit that is set.
      for (let bits = (state[word] ?? 0) & ~(before[word] ?? 0); bits !== 0; bits &= bits - 1)
        numbers.push((word - this.wordSlot) * wordBits + 31 - Math.clz32(bits & -bits))
    }
    return numbers
  }

  protected spaceIn(state: State): Space {
    return this.spaces.at(at(state, logSlot))
  }

  protected liveReplica(state: State): number {
    return (this.circumstances(state).term - 1) % replicas
  }

  protected stepsAt<Part, Event>(all: readonly Steps<Part, Event>[], index: number): Steps<Part, Event> {
    const steps = all[index]
    if (steps === undefined) throw new Error('Broken invariant: a part that the scenario does not have.')
    return steps
  }
}
