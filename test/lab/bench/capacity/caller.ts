import {
  type BranchList,
  type Commit,
  type Decided,
  type Digest,
  decodePacket,
  digestOf,
  type Epoch,
  encodePacket,
  type Found,
  type GroupId,
  type InboxToken,
  type InstanceId,
  type Message,
  makeId,
  makeToken,
  namespace,
  type OwnerName,
  ownerName,
  type Packet,
  type ParticipantName,
  parseGroupId,
  sealList,
  subjects,
  type TransactionId,
} from '@verdict/protocol'
import { type Bus, systemRandom } from '@verdict/runtime'
import { until } from '../../../../infra/servers/until.ts'

export const owner: OwnerName = ownerName('orders')

/** A commit is repeated only when it must have been lost, because each repeat makes the leader send prepares. */
const repeatAfterMs = 5_000
const askAgainMs = 500
/** The fields of a commit that are constant here, with the values that the SDK sends by default. */
const terms = { type: 'commit', leftMs: 60_000, ageMs: 2, thenApplied: true } as const

const of = subjects(namespace())

interface Participant {
  readonly name: ParticipantName
  readonly instance: InstanceId
}

export interface Sealed {
  readonly id: TransactionId
  readonly list: BranchList
  readonly digest: Digest
}

interface Running extends Sealed {
  readonly whenEnded: (committed: Sealed | undefined) => void
  sentMs: number
  isDecided: boolean
  /** The participants that have not yet reported `applied`. */
  unapplied: number
}

/**
 * Sends what the SDK sends after the last call of a transaction: the commit, and a seal for each participant. As by
 * default, a transaction ends when it is decided and every participant has applied it.
 */
export class Caller implements Disposable {
  repeatedCommits = 0
  readonly #bus: Bus
  readonly #group: GroupId
  readonly #groupParts: ReturnType<typeof parseGroupId>
  readonly #participants: readonly Participant[]
  readonly #options: { readonly replyTo: string }
  /** By the number of the commit request, which is even. The participants reply to the next number. */
  readonly #running = new Map<number, Running>()
  readonly #replies = new Map<number, Message | undefined>()
  readonly #repeater = setInterval(() => this.#repeatLost(), repeatAfterMs / 5)
  #epoch = 0 as Epoch
  #request = 0

  constructor(bus: Bus, group: GroupId, participants: readonly Participant[]) {
    this.#bus = bus
    this.#group = group
    this.#groupParts = parseGroupId(group)
    this.#participants = participants
    const inbox = makeToken<InboxToken>(systemRandom.bytes(12))
    this.#options = { replyTo: of.inbox(owner, inbox) }
    bus.subscribe(of.answers(owner, inbox), ({ payload }) => this.#receive(decodePacket(payload)))
  }

  /** Learns the epoch for new ids. */
  async greet(): Promise<void> {
    await this.#ask(of.hello(this.#groupParts.name, owner), { type: 'hello' }, 'welcome')
  }

  async look(ids: readonly TransactionId[]): Promise<readonly Found[]> {
    return (await this.#ask(of.look(this.#group, owner), { type: 'look', ids }, 'looked')).found
  }

  /** Runs one transaction. The callback gets it only if it has committed. */
  commit(whenEnded: Running['whenEnded']): void {
    const { name: group, incarnation } = this.#groupParts
    const id = makeId({ group, incarnation, epoch: this.#epoch, owner, mark: 'once' }, systemRandom.bytes(12))
    const list = sealList(
      this.#participants.map(({ name: participant, instance }) => {
        return { kind: 'called', participant, instance, token: makeToken(systemRandom.bytes(12)), calls: 1 }
      }),
    )
    const digest = digestOf(id, list)
    const request = this.#nextRequest()
    const sentMs = performance.now()
    this.#running.set(request, { id, list, digest, whenEnded, sentMs, isDecided: false, unapplied: list.length })
    const reportTo = request + 1
    this.#sendCommit(request, { ...terms, id, list, digest, wait: 'decided', holdMs: 100, asked: true, reportTo })
    const seal = encodePacket({ request, message: { type: 'seal', id, list, digest } })
    for (const { name, instance } of this.#participants)
      this.#bus.publish(of.call(name, instance, owner), seal, this.#options)
  }

  [Symbol.dispose](): void {
    clearInterval(this.#repeater)
  }

  #receive({ request, message }: Packet): void {
    if ('epoch' in message && message.epoch > this.#epoch) this.#epoch = message.epoch
    if (this.#replies.has(request)) this.#replies.set(request, message)
    const number = request - (request % 2)
    const running = this.#running.get(number)
    if (running === undefined) return
    if (message.type === 'applied') running.unapplied -= 1
    else if (message.type === 'decided') this.#readDecision(number, running, message.answer)
    if (running.isDecided && running.unapplied <= 0) this.#end(number, running, running)
  }

  #readDecision(number: number, running: Running, answer: Decided['answer']): void {
    if (answer.kind === 'pending') return
    if (answer.kind !== 'committed' || answer.hazards.length > 0) {
      console.error(`The group has answered ${JSON.stringify(answer)} for ${running.id}.`)
      this.#end(number, running, undefined)
      return
    }
    const isFirst = !running.isDecided
    running.isDecided = true
    if (answer.applied) running.unapplied = 0
    else if (isFirst && !answer.reporting) this.#askForApplied(number, running)
  }

  #end(number: number, { whenEnded }: Running, committed: Sealed | undefined): void {
    this.#running.delete(number)
    whenEnded(committed)
  }

  #repeatLost(): void {
    for (const [number, running] of this.#running) {
      if (performance.now() - running.sentMs < repeatAfterMs) continue
      this.repeatedCommits += 1
      this.#askForApplied(number, running)
    }
  }

  #askForApplied(number: number, running: Running): void {
    const { id, list, digest } = running
    running.sentMs = performance.now()
    this.#sendCommit(number, { ...terms, id, list, digest, wait: 'applied' })
  }

  #sendCommit(request: number, message: Commit): void {
    this.#bus.publish(of.group(this.#group, owner), encodePacket({ request, message }), this.#options)
  }

  /** Repeats a request until it has a reply of this type. */
  async #ask<Type extends Message['type']>(
    subject: string,
    message: Message,
    type: Type,
  ): Promise<Extract<Message, { type: Type }>> {
    const request = this.#nextRequest()
    const send = (): void => this.#bus.publish(subject, encodePacket({ request, message }), this.#options)
    const repeater = setInterval(send, askAgainMs)
    this.#replies.set(request, undefined)
    send()
    try {
      await until(() => this.#replies.get(request)?.type === type)
      return this.#replies.get(request) as Extract<Message, { type: Type }>
    } finally {
      clearInterval(repeater)
      this.#replies.delete(request)
    }
  }

  #nextRequest(): number {
    this.#request += 2
    return this.#request
  }
}
