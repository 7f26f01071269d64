import {
  decodePacket,
  type Epoch,
  encodePacket,
  encodePayload,
  type GroupId,
  groupId,
  groupName,
  type InboxToken,
  type Message,
  makeId,
  makeIncarnation,
  makeToken,
  namespace,
  type Operation,
  ownerName,
  type ParticipantName,
  participantName,
  receiveOperation,
  subjects,
} from '@verdict/protocol'
import { encodeDeferredCalls, relayOwnerOf, viaOperation } from '@verdict/protocol/internal'
import { type Bus, systemRandom } from '@verdict/runtime'
import type { Example as WholeExample } from '../../packages/testing/src/crash-kit/example.ts'
import { forwardedCall } from '../../packages/testing/src/crash-kit/forwarded-call.ts'
import { Mailbox } from './mailbox.ts'
import { type ScriptContext, ScriptedTransaction, type ScriptNames } from './scripted-transaction.ts'
import { answerDelegation } from './stand-ins.ts'

const of = subjects(namespace())
const names: ScriptNames = {
  owner: ownerName('crash-kit'),
  group: groupName('crash-kit'),
  incarnation: makeIncarnation(systemRandom.bytes(8)),
  epoch: 1 as Epoch,
}
const decidingGroup: GroupId = groupId(names.group, names.incarnation)

/** The part of an example that describes its call. */
type Example = Omit<WholeExample, 'define' | 'reset' | 'state'>

/**
 * How a scripted transaction delivers the example to the participant: as a direct call, or as a deferred call that runs
 * after the commit.
 */
export type CallKind = 'call' | 'deferred call' | 'passed call'

/** A scripted client and a scripted group, which the tested participant talks to. */
export class ScriptedPeers {
  readonly #bus: Bus
  readonly #participant: ParticipantName
  readonly #example: Example
  readonly #owner: string
  readonly #names: ScriptNames
  readonly #inbox: string
  readonly #clientInbox = new Mailbox<Message>()
  readonly #groupInbox = new Mailbox<Message>()

  constructor(bus: Bus, participant: string, example: Example, owner: string = names.owner) {
    this.#bus = bus
    this.#participant = participantName(participant)
    this.#example = example
    this.#owner = owner
    // A participant accepts a refusal only from the service that it names.
    this.#names = { ...names, owner: ownerName(relayOwnerOf(example.refusedCall?.participant ?? owner)) }
    const inbox = makeToken<InboxToken>(systemRandom.bytes(12))
    this.#inbox = of.inbox(this.#names.owner, inbox)
    bus.subscribe(of.answers(this.#names.owner, inbox), ({ payload }) =>
      this.#clientInbox.push(decodePacket(payload).message),
    )
    bus.subscribe(of.vote(decidingGroup, '*'), ({ payload }) => this.#receiveAsGroup(decodePacket(payload).message))
  }

  /** A scripted transaction has no other branch, so its jobs need not wait (rule R39). */
  #receiveAsGroup(message: Message): void {
    if (message.type === 'awaitVisible') {
      const subject = of.controlInstance(decidingGroup, this.#participant, message.instance)
      this.#publish(subject, { type: 'visible', id: message.id, horizon: 0 as Epoch })
    } else this.#groupInbox.push(message)
  }

  /**
   * Begins a new transaction. With `isLone` it has no other participant, and no group. `refusing` is a called service
   * that refuses its calls.
   */
  begin(isLone = false, callKind: CallKind = 'call', refusing?: string): ScriptedTransaction {
    const { metadata, caller, call } = this.#example
    const via = caller && {
      operation: viaOperation,
      via: { caller: participantName(caller), operation: call.operation },
    }
    const chain = { relays: true, ...via, ...(metadata && { metadata: encodePayload(metadata, 'The metadata') }) }
    const context: ScriptContext = {
      names: this.#names,
      subjects: of,
      participant: this.#participant,
      operation: this.#operationFor(callKind),
      chain: callKind === 'call' ? chain : {},
      delegate: (request) => answerDelegation(this.#example, refusing, request),
      clientInbox: this.#clientInbox,
      groupInbox: this.#groupInbox,
      sendAsClient: (subject, message) => this.#publish(subject, message, this.#inbox),
      sendAsGroup: (message, to) => {
        const toAny = of.control(decidingGroup, this.#participant)
        this.#publish(to === undefined ? toAny : of.controlInstance(decidingGroup, this.#participant, to), message)
      },
    }
    return new ScriptedTransaction(context, isLone)
  }

  #operationFor(callKind: CallKind): Operation {
    const owner = this.#owner
    const { operation, input } = this.#example.call
    const args = encodePayload(input, `The input of ${this.#participant}.${operation}`)
    if (callKind === 'call') return { name: operation, args }
    const call = { operation, input: args }
    const [deferring] = callKind === 'deferred call' ? encodeDeferredCalls([{ n: 1, ...call }]) : []
    if (deferring !== undefined) return deferring
    const id = makeId({ ...names, owner: ownerName(relayOwnerOf(owner)), mark: 'once' }, systemRandom.bytes(12))
    return { name: receiveOperation, args: encodePayload([forwardedCall(this.#example, owner, id)], 'A passed call') }
  }

  #publish(subject: string, message: Message, replyTo?: string): void {
    const packet = encodePacket({ request: 1, message })
    this.#bus.publish(subject, packet, replyTo === undefined ? {} : { replyTo })
  }
}
