import {
  answerSubject,
  type BranchList,
  branchOf,
  type Digest,
  decodePacket,
  digestOf,
  type Epoch,
  encodePacket,
  type GroupId,
  type InstanceId,
  type Message,
  makeId,
  makeToken,
  maxIdsPerMessage,
  namespace,
  type OutcomeMessage,
  type ParticipantName,
  parseGroupId,
  participantName,
  subjects,
  type Token,
  type TransactionId,
} from '@verdict/protocol'
import { type Bus, type BusMessage, type PublishOptions, systemRandom } from '@verdict/runtime'
import { owner } from './caller.ts'

/** How long the SDK lets an acknowledgement wait for other messages, if no client waits for it. */
const unhurried: PublishOptions = { patienceMs: 20 }

export const participantNames: readonly ParticipantName[] = [participantName('inventory'), participantName('payments')]

const of = subjects(namespace())

/** Sends the messages of a participant whose branches all write, but has no SDK, no database and no state. */
export class Participant {
  readonly name: ParticipantName
  readonly instance: InstanceId = makeToken(systemRandom.bytes(12))
  /** The caller asks for each vote, so the leader sends a prepare only if a vote is late or the commit is repeated. */
  prepares = 0
  readonly #bus: Bus
  readonly #group: GroupId
  readonly #votes: string
  readonly #rowsPerEpoch: number
  #floor = 0 as Epoch
  #unsweptRows = 0

  /**
   * @param rowsPerEpoch how many rows it makes up for each epoch that expires, because the leader is asked about each
   */
  constructor(bus: Bus, group: GroupId, name: ParticipantName, rowsPerEpoch: number) {
    this.#group = group
    this.#rowsPerEpoch = rowsPerEpoch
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
    else if (message.type === 'sweepAnswer') this.#sweep()
    else if (message.type === 'announce' && message.horizon > this.#floor) {
      this.#unsweptRows += (message.horizon - this.#floor) * this.#rowsPerEpoch
      this.#floor = message.horizon
      this.#sweep()
    } else if (message.type === 'prepare') {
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

  /** Asks whether the next rows of expired epochs may be deleted. */
  #sweep(): void {
    const { name: group, incarnation } = parseGroupId(this.#group)
    const rows = Array.from({ length: Math.min(this.#unsweptRows, maxIdsPerMessage) }, () => {
      const id = makeId({ group, incarnation, epoch: this.#floor, owner, mark: 'once' }, systemRandom.bytes(12))
      return { id, digest: digestOf(id, []), token: makeToken<Token>(systemRandom.bytes(12)) }
    })
    this.#unsweptRows -= rows.length
    if (rows.length > 0) this.#send({ type: 'sweep', instance: this.instance, rows })
  }

  #send(message: Message, options?: PublishOptions): void {
    this.#bus.publish(this.#votes, encodePacket({ request: 0, message }), options)
  }
}
