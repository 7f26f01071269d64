import {
  type CallRefusal,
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
import { callKey, encodeCallRefusal, encodeDeferredCalls, relayOwnerOf } from '@verdict/protocol/internal'
import { type Bus, systemRandom } from '@verdict/runtime'
import { Mailbox } from './mailbox.ts'
import { type ScriptContext, ScriptedTransaction, type ScriptNames } from './scripted-transaction.ts'

const of = subjects(namespace())
const names: ScriptNames = {
  owner: ownerName('crash-kit'),
  group: groupName('crash-kit'),
  incarnation: makeIncarnation(systemRandom.bytes(8)),
  epoch: 1 as Epoch,
}
const decidingGroup: GroupId = groupId(names.group, names.incarnation)

export interface ScriptedCall {
  readonly operation: string
  readonly input: unknown
  /** For a compensation, the code with which the original call was refused. */
  readonly refusal?: string | undefined
  readonly refusedCall?: Partial<CallRefusal> | undefined
}

/** How a scripted transaction delivers the example to the participant: as a direct call, or as a deferred call that runs after the commit. */
export type CallKind = 'call' | 'deferred call' | 'passed call'

/** A scripted client and a scripted group, which the tested participant talks to. */
export class ScriptedPeers {
  readonly #bus: Bus
  readonly #participant: ParticipantName
  readonly #call: ScriptedCall
  readonly #names: ScriptNames
  readonly #inbox: string
  readonly #clientInbox = new Mailbox<Message>()
  readonly #groupInbox = new Mailbox<Message>()

  constructor(bus: Bus, participant: string, call: ScriptedCall) {
    this.#bus = bus
    this.#participant = participantName(participant)
    this.#call = call
    // A participant accepts a refusal only from the service that it names.
    this.#names = { ...names, owner: ownerName(relayOwnerOf(call.refusedCall?.participant ?? names.owner)) }
    const inbox = makeToken<InboxToken>(systemRandom.bytes(12))
    this.#inbox = of.inbox(this.#names.owner, inbox)
    bus.subscribe(of.answers(this.#names.owner, inbox), ({ payload }) =>
      this.#clientInbox.push(decodePacket(payload).message),
    )
    bus.subscribe(of.vote(decidingGroup, '*'), ({ payload }) => this.#groupInbox.push(decodePacket(payload).message))
  }

  /** Begins a new transaction. With `isLone` it has no other participant, and no group. */
  begin(isLone = false, callKind: CallKind = 'call'): ScriptedTransaction {
    const context: ScriptContext = {
      names: this.#names,
      subjects: of,
      participant: this.#participant,
      operation: this.#operationFor(callKind),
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
    const { operation, input, refusal, refusedCall } = this.#call
    const args = encodePayload(input, `The input of ${this.#participant}.${operation}`)
    if (callKind === 'call') return { name: operation, args }
    const call = { operation, input: args }
    const [deferring] = callKind === 'deferred call' ? encodeDeferredCalls([{ n: 1, ...call }]) : []
    if (deferring !== undefined) return deferring
    const key = callKey(makeId({ ...names, mark: 'once' }, systemRandom.bytes(12)), 1)
    const undo = refusal && {
      undo: encodeCallRefusal({
        code: refusal,
        message: '',
        retryable: false,
        participant: names.owner,
        ...refusedCall,
      }),
    }
    return { name: receiveOperation, args: encodePayload([{ key, ...call, ...undo }], 'A passed call') }
  }

  #publish(subject: string, message: Message, replyTo?: string): void {
    const packet = encodePacket({ request: 1, message })
    this.#bus.publish(subject, packet, replyTo === undefined ? {} : { replyTo })
  }
}
