import type { Message, ParticipantName, TransactionId } from '@verdict/protocol'
import { maxBarrierMs, snapshotOperation, snapshotSteps } from '@verdict/protocol/internal'
import type { DepartingMessage, Fate, SeededRandom, SimulatedProcess } from '@verdict/runtime/simulated'
import type { SnapshotFaultRates } from '../fault-rates.ts'
import type { Nemesis } from '../nemesis.ts'
import { readMessage } from '../read-message.ts'
import { replayerName } from '../replayer.ts'
import type { System } from '../system.ts'

/** The longest delays: time for a few writes, time for a barrier or gate to end, and time for the client to give up. */
const delayLimitsMs = [20, 30, 40, 50, 60, 100, 1.6 * maxBarrierMs, 4 * maxBarrierMs]

/** How many messages of snapshots make a writer begin. */
const cueShare = 0.04

/** So slow a clock notices neither that the majority is silent nor that a barrier is too old. */
const slowClock = 0.01

/**
 * Injects faults at the steps of snapshots until the system is calm, and cues the writers where a write could break a
 * snapshot.
 */
export class SnapshotFaults {
  readonly #system: System
  readonly #nemesis: Nemesis
  readonly #rates: SnapshotFaultRates
  readonly #cue: (lateBank?: string) => void
  readonly #random: SeededRandom
  readonly #snapshots = new Set<TransactionId>()
  /** Commits that no further participant learns of, until the given time. */
  readonly #withheld = new Map<TransactionId, number>()

  constructor(system: System, nemesis: Nemesis, rates: SnapshotFaultRates, cue: (lateBank?: string) => void) {
    this.#system = system
    this.#nemesis = nemesis
    this.#rates = rates
    this.#cue = cue
    this.#random = system.simulation.random.fork('snapshot faults')
  }

  start(): void {
    if (this.#happens('slowBarrier')) for (const replica of this.#system.replicas) replica.setClockRate(0.5)
    this.#system.simulation.network.intercept((departing) => {
      const message = departing.from === replayerName ? undefined : readMessage(departing)
      if (message?.type === 'outcome' && message.outcome === 'committed') return this.#atOutcome(message.id)
      if (message?.type === 'inquiryAnswer' && message.answers.some(({ id }) => this.#isWithheld(id))) return 'lose'
      return message !== undefined && this.#isStep(message) ? this.#atStep(departing, message) : 'pass'
    })
  }

  /**
   * May separate the leader and the readers from the other replicas and the writers. The leader then still raises
   * barriers while its successor commits.
   */
  mayDepose(leader: SimulatedProcess): boolean {
    const { simulation, replicas, clients } = this.#system
    if (!this.#happens('leaderDeposed')) return false
    const names = [...replicas, ...clients.map(({ process }) => process)].map(({ name }) => name)
    const side = names.filter((name) => name === leader.name || name.startsWith('reader'))
    const otherSide = names.filter((name) => !side.includes(name))
    leader.setClockRate(slowClock)
    simulation.network.partition(side, otherSide)
    return true
  }

  stop(): void {
    for (const replica of this.#system.replicas) replica.setClockRate(1)
  }

  #isStep(message: Message): boolean {
    if (message.type === 'call' && message.operation === snapshotOperation) this.#snapshots.add(message.id)
    if (!('id' in message && this.#snapshots.has(message.id))) return false
    return !('n' in message) || message.n <= snapshotSteps.length
  }

  #atStep(departing: DepartingMessage, message: Message): Fate {
    const isHeld = message.type === 'held' && message.answer.kind === 'held'
    const { simulation, banks, replicas } = this.#system
    const sender = simulation.processes.get(departing.from)
    const isInstance = banks.some(({ instances }) => instances.some((instance) => instance === sender))
    const isLeader = replicas.some((replica) => replica === sender)
    if (this.#random.chance(cueShare)) this.#cue()
    if (sender !== undefined && this.#happens(isLeader ? 'leaderFails' : isInstance ? 'instanceFails' : 'readerFails'))
      this.#killOrFreeze(sender)
    if (this.#happens('stepRepeated')) simulation.plan(this.#drawDelayMs(), () => this.#repeat(departing))
    if (this.#happens('stepLost')) return 'lose'
    if (isHeld && this.#happens('heldLate')) return { delayMs: this.#random.between(0.8, 1.2) * maxBarrierMs }
    const step = message.type === 'call' ? snapshotSteps[message.n - 1] : undefined
    if ((step === 'close' || step === 'pin') && this.#happens('pinLate')) return this.#delayPin(departing)
    if (!this.#happens('stepLate')) return 'pass'
    const delayMs = this.#drawDelayMs()
    simulation.plan(this.#random.between(0, delayMs), this.#cue)
    return { delayMs }
  }

  /** A long delay has one cue while the gates are closed, and one after they have timed out. */
  #delayPin({ subject }: DepartingMessage): Fate {
    const { simulation, banks } = this.#system
    const cue = (): void => this.#cue(banks.find(({ name }) => subject.split('.').includes(name))?.name)
    const isLong = this.#random.chance(0.25)
    simulation.plan(this.#random.between(0, 5), cue)
    if (isLong) simulation.plan(maxBarrierMs + 5, cue)
    return { delayMs: this.#random.between(15, 40) + (isLong ? maxBarrierMs : 0) }
  }

  /**
   * Leaves a commit applied at only some banks. An operator's `resolve` makes the leader stop waiting for the others.
   */
  #atOutcome(id: TransactionId): Fate {
    if (this.#isWithheld(id)) return 'lose'
    if (!this.#happens('outcomeLate')) return 'pass'
    const { simulation, banks, operator } = this.#system
    if (!this.#happens('resolvedEarly')) return { delayMs: this.#drawDelayMs() }
    this.#withheld.set(id, simulation.nowMs + this.#random.between(0, 2 * maxBarrierMs))
    simulation.plan(0, () => {
      for (const { name } of banks) if (operator.process.running) operator.resolve(id, name as ParticipantName)
    })
    return 'lose'
  }

  #isWithheld(id: TransactionId): boolean {
    return this.#system.simulation.nowMs < (this.#withheld.get(id) ?? 0)
  }

  #killOrFreeze(process: SimulatedProcess): void {
    const { simulation } = this.#system
    simulation.plan(this.#random.between(0, 2), () => {
      if (this.#system.isCalm || !process.running) return
      this.#cue()
      if (this.#random.chance(0.4)) {
        this.#nemesis.kill(process)
        return
      }
      process.pause()
      simulation.plan(this.#drawDelayMs(), () => process.running && process.resume())
    })
  }

  #repeat({ subject, payload, replyTo }: DepartingMessage): void {
    const hand = this.#system.simulation.processes.get(replayerName)
    hand?.world.bus.publish(subject, payload.slice(), replyTo === undefined ? {} : { replyTo })
  }

  #happens(name: keyof SnapshotFaultRates): boolean {
    return this.#nemesis.happens(name, this.#rates[name])
  }

  #drawDelayMs(): number {
    return this.#random.between(2, this.#random.pick(delayLimitsMs))
  }
}
