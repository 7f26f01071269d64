import type { Message, TransactionId } from '@verdict/protocol'
import type { DepartingMessage, SeededRandom, SimulatedProcess } from '@verdict/runtime/simulated'
import type { Group } from './group.ts'
import { outcomesIn, readMessage } from './read-message.ts'
import type { System } from './system.ts'

/** How many of the latest messages are kept to be replayed. */
const maxRemembered = 400
/** How many requests that change state are kept: more, because they are rarer. */
const maxCommands = 1_000
const commands: ReadonlySet<Message['type']> = new Set([
  'outcome',
  'prepare',
  'seal',
  'commit',
  'alone',
  'operate',
  'reconfigure',
])

/** Replays old messages, and sends corrupt ones. */
export class Replayer {
  /** Publishes the replayed messages. */
  readonly #hand: SimulatedProcess
  readonly #random: SeededRandom
  readonly #recent: DepartingMessage[] = []
  /** Requests that change state, however old. */
  readonly #commands: DepartingMessage[] = []
  readonly #group: Group

  constructor(system: System) {
    const { simulation } = system
    this.#group = system.group
    this.#hand = simulation.process(replayerName)
    this.#hand.start()
    this.#random = simulation.random.fork('echoes')
    simulation.network.observe((message) => {
      if (message.from === replayerName || message.subject.includes('.raft.')) return
      const sent = readMessage(message)
      if (sent !== undefined && commands.has(sent.type)) this.#commands.push(message)
      if (this.#commands.length > maxCommands) this.#commands.shift()
      this.#recent.push(message)
      if (this.#recent.length > maxRemembered) this.#recent.shift()
    })
    // After a restore, outcomes that the lost group had sent are no longer replayed: the operator who decides anew has
    // taken them into account.
    system.disaster?.onRestored(() => {
      const isOutcome = (message: DepartingMessage): boolean =>
        this.#group.hasHad(message.from) && outcomesIn(message).length > 0
      for (const messages of [this.#recent, this.#commands])
        messages.splice(0, messages.length, ...messages.filter((message) => !isOutcome(message)))
    })
  }

  echo(): void {
    if (this.#recent.length === 0) return
    this.send(this.#random.pick(this.#recent))
  }

  /** Replays a request that changes state. Each type is equally frequent. */
  commandAgain(): void {
    if (this.#commands.length === 0) return
    const typeOf = (sent: DepartingMessage): string | undefined => readMessage(sent)?.type
    const type = this.#random.pick([...new Set(this.#commands.map(typeOf))])
    this.send(this.#random.pick(this.#commands.filter((sent) => typeOf(sent) === type)))
  }

  /** The first call of one of the transaction's branches; undefined when it is no longer kept. */
  firstCall(id: TransactionId): DepartingMessage | undefined {
    const calls = this.#recent.filter((sent) => {
      const message = readMessage(sent)
      return message?.type === 'call' && message.id === id && message.n === 1
    })
    return calls.length === 0 ? undefined : this.#random.pick(calls)
  }

  /** Sends a message with changed or missing bytes, or to another subject that its sender may publish to. */
  nonsense(): void {
    if (this.#recent.length === 0) return
    const message = this.#random.pick(this.#recent)
    const { payload } = message
    const { from, replyTo } = message
    const isReplica = this.#group.hasHad(from)
    if (!isReplica && this.#random.chance(0.3)) {
      // Participants and clients may send wrong content. Replicas fail only by crashing (docs/internals/protocol.md).
      const isAlike = (other: DepartingMessage): boolean =>
        other.from === from && (other.replyTo === undefined) === (replyTo === undefined)
      this.send({ ...message, payload: this.#random.pick(this.#recent.filter(isAlike)).payload })
    } else if (this.#random.chance(0.5)) {
      this.send({ ...message, payload: payload.slice(0, this.#random.integer(0, payload.length - 1)) })
    } else {
      this.send({ ...message, payload: this.#random.bytes(this.#random.integer(1, 200)) })
    }
  }

  /** Publishes a message again. */
  send({ subject, payload, replyTo }: DepartingMessage): void {
    this.#hand.world.bus.publish(subject, payload.slice(), replyTo === undefined ? {} : { replyTo })
  }
}

/** Name of the process that replays. The invariants ignore what it sends. */
export const replayerName = 'hand'
