import {
  answerSubject,
  type BranchList,
  branchOf,
  type Digest,
  decodePacket,
  encodePacket,
  type GroupId,
  type InstanceId,
  type Message,
  makeToken,
  namespace,
  type OutcomeMessage,
  type ParticipantName,
  subjects,
  type TransactionId,
} from '@verdict/protocol'
import { type Bus, type BusMessage, type PublishOptions, systemRandom } from '@verdict/runtime'

/** How long the SDK lets an acknowledgement wait for other messages, if no client waits for it. */
const unhurried: PublishOptions = { patienceMs: 20 }

const of = subjects(namespace())

/** Sends the messages of a participant whose branches all write, but has no SDK, no database and no state. */
export class Participant {
  readonly name: ParticipantName
  readonly instance: InstanceId = makeToken(systemRandom.bytes(12))
  /** The caller asks for each vote, so the leader sends a prepare only if a vote is late or the commit is repeated. */
  prepares = 0
  readonly #bus: Bus
  readonly #votes: string

  constructor(bus: Bus, group: GroupId, name: ParticipantName) {
    this.name = name
    this.#bus = bus
    this.#votes = of.vote(group, name)
    const receive = (message: BusMessage): void => this.#receive(message)
    bus.subscribe(of.call(name, this.instance, '*'), receive)
    bus.subscribe(of.controlInstance('*', name, this.instance), receive)
    bus.subscribe(of.control('*', name), receive, { queue: 'instances' })
    bus.subscribe(of.news('*'), receive)
  }

  #receive({ payload }: BusMessage): void {
    const { message } = decodePacket(payload)
    if (message.type === 'seal') this.#vote(message, 0)
    else if (message.type === 'outcome') this.#apply(message)
    else if (message.type === 'prepare') {
      this.prepares += 1
      this.#vote(message, message.sentMs ?? 0)
    }
  }

  #vote({ id, digest, list }: { id: TransactionId; digest: Digest; list: BranchList }, sentMs: number): void {
    const branch = branchOf(list, this.name)
    if (branch?.kind !== 'called') return
    const vote = { kind: 'prepared', instance: this.instance, token: branch.token, durability: 'full' } as const
    const nowMs = performance.now()
    this.#send({ type: 'vote', id, digest, vote, times: [sentMs, nowMs, nowMs, nowMs] })
  }

  #apply({ id, digest, outcome, reportTo, sentMs, unhurried: mayWait }: OutcomeMessage): void {
    if (reportTo !== undefined && outcome === 'committed') {
      const subject = answerSubject(reportTo.inbox, { kind: 'participant', participant: this.name })
      this.#bus.publish(subject, encodePacket({ request: reportTo.request, message: { type: 'applied', id, digest } }))
    }
    const nowMs = performance.now()
    const times = sentMs !== undefined && { times: [sentMs, nowMs, nowMs] }
    this.#send({ type: 'ack', id, digest, instance: this.instance, applied: outcome, ...times }, mayWait && unhurried)
  }

  #send(message: Message, options?: PublishOptions): void {
    this.#bus.publish(this.#votes, encodePacket({ request: 0, message }), options)
  }
}
