import { newestFormat } from '@verdict/coordinator/internal'
import {
  encodePacket,
  type GroupId,
  groupOf,
  type HazardKind,
  type InboxToken,
  makeToken,
  namespace,
  type Order,
  ownerName,
  type ParticipantName,
  subjects,
  type TransactionId,
} from '@verdict/protocol'
import type { DepartingMessage, SimulatedProcess, SimulatedWorld, Simulation } from '@verdict/runtime/simulated'
import { readMessage } from './read-message.ts'

/** How many of the latest transactions the operator picks from. */
const maxRemembered = 20
const under = subjects(namespace())
const me = ownerName('ops')

/** A branch that a participant has reported. */
interface Reported {
  readonly id: TransactionId
  readonly participant: ParticipantName
  /** Empty for a branch in quarantine. */
  readonly hazards: readonly HazardKind[]
}

/** The name in commands that resolve a reported hazard and name its kind. */
export const namingOperator = 'carol'

/** The format is first requested within this time, and then again, because the request may get lost. */
const raiseWithinMs = 3_000

/** Share of commands about reported branches, if there are any. */
const attention = 0.5

/**
 * Sends random operator commands: aborts, resolves and retries (rule R16). Also resolves hazards as soon as they are
 * reported, whatever becomes of the participant's store.
 */
export class Operator {
  readonly process: SimulatedProcess
  /** Commands that were answered, by result. */
  readonly done: Record<string, number> = {}
  readonly #group: GroupId
  readonly #participants: readonly string[]
  readonly #seen: TransactionId[] = []
  readonly #reported: Reported[] = []
  #stopped = false
  /** Whether a participant that is down may have committed the transaction. Then it must not be aborted yet. */
  mayBeCommitted: (id: TransactionId) => boolean = () => false

  /** `perSecond` is the rate of commands; 0 sends none. */
  constructor(
    simulation: Simulation,
    group: GroupId,
    participants: readonly string[],
    { perSecond, raisesFormat }: { readonly perSecond: number; readonly raisesFormat: boolean },
  ) {
    this.#group = group
    this.#participants = participants
    this.process = simulation.process('operator', (world) => {
      if (raisesFormat) this.#raiseFormatLater(world)
      return this.#main(world, perSecond)
    })
    if (perSecond > 0) simulation.network.observe((message) => this.#see(message))
  }

  /** Sends no more commands. */
  stop(): void {
    this.#stopped = true
  }

  /**
   * Reports that an operator has dealt with a branch by hand. The command may get lost: the caller checks, and repeats
   * it.
   */
  resolve(id: TransactionId, participant: ParticipantName): void {
    const { world } = this.process
    const order = { kind: 'resolve', participant, by: 'bob', because: 'the store lost it' } as const
    this.#order(world, id, order, under.inbox(me, makeToken<InboxToken>(world.random.bytes(12))))
  }

  async #main(world: SimulatedWorld, perSecond: number): Promise<void> {
    if (perSecond === 0) return
    const { bus, clock, random } = world
    const token = makeToken<InboxToken>(random.bytes(12))
    const inbox = under.inbox(me, token)
    bus.subscribe(under.answers(me, token), (answer) => {
      const message = readMessage(answer)
      if (message?.type === 'operated') this.done[message.done] = (this.done[message.done] ?? 0) + 1
    })
    while (!this.#stopped) {
      await new Promise<void>((resolve) => clock.after((random.fraction() * 2_000) / perSecond, resolve))
      if (this.#seen.length === 0 || this.#stopped) continue
      const reported = this.#reported.length > 0 && random.chance(attention) ? random.pick(this.#reported) : undefined
      if (reported === undefined) {
        const id = random.pick(this.#seen)
        const order = this.#drawOrder(world)
        if (order.kind !== 'abort' || !this.mayBeCommitted(id)) this.#order(world, id, order, inbox)
      } else {
        const { id, participant, hazards } = reported
        const because = `reported: ${hazards.join()}`
        this.#order(world, id, { kind: 'resolve', participant, by: namingOperator, because, hazards }, inbox)
      }
    }
  }

  #raiseFormatLater(world: SimulatedWorld): void {
    const { bus, clock, random } = world
    clock.after(random.fraction() * raiseWithinMs, () => {
      if (this.#stopped) return
      const packet = encodePacket({ request: 1, message: { type: 'upgrade', to: newestFormat } })
      const replyTo = under.inbox(me, makeToken<InboxToken>(random.bytes(12)))
      bus.publish(under.operate(this.#group, me), packet, { replyTo })
      this.#raiseFormatLater(world)
    })
  }

  #order({ bus }: SimulatedWorld, id: TransactionId, order: Order, replyTo: string): void {
    const message = { type: 'operate', id, order } as const
    bus.publish(under.operate(this.#group, me), encodePacket({ request: 1, message }), { replyTo })
  }

  #drawOrder({ random }: SimulatedWorld): Order {
    const chance = random.fraction()
    const signed = { by: 'alice', because: 'it looked wrong' }
    if (chance < 0.4) return { kind: 'abort', ...signed }
    if (chance < 0.8) {
      return { kind: 'resolve', participant: random.pick(this.#participants) as ParticipantName, ...signed }
    }
    return { kind: 'retry' }
  }

  #see(departing: DepartingMessage): void {
    const message = readMessage(departing)
    if (message?.type === 'hazard') this.#remember(departing, message.id, [message.kind])
    if (message?.type === 'trouble')
      for (const { id, kind } of message.branches) if (kind === 'quarantined') this.#remember(departing, id, [])
    if (message?.type !== 'call' && message?.type !== 'commit') return
    if (groupOf(message.id) !== this.#group || this.#seen.includes(message.id)) return
    this.#seen.push(message.id)
    if (this.#seen.length > maxRemembered) this.#seen.shift()
  }
  #remember({ subject }: DepartingMessage, id: TransactionId, hazards: readonly HazardKind[]): void {
    const participant = this.#participants.find((name) => subject.endsWith(`.${name}`))
    if (participant === undefined || this.#reported.some((known) => known.id === id)) return
    this.#reported.push({ id, participant: participant as ParticipantName, hazards })
    if (this.#reported.length > maxRemembered) this.#reported.shift()
  }
}
