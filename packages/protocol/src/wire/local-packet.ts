import { localOperation } from '../messages/delegation.ts'
import { type Message, schemaFor } from '../messages/message.ts'
import type { Payload } from '../model/payload.ts'

/** No message that `LocalPacket` accepts would be longer if it were encoded. */
export const localPacketBytes = 4_096

/** Enough for the key of a `tx.local` callback, and for its empty result. */
const maxCopiedBytes = 64

const blank = new ArrayBuffer(localPacketBytes)

/**
 * Takes the place of an encoded packet that stays in its process, and must not be given to a bus. It carries a checked
 * copy of the message. Its bytes are blank, and only count toward size limits.
 */
export class LocalPacket extends Uint8Array {
  readonly request: number
  readonly message: Message

  private constructor(request: number, message: Message) {
    super(blank)
    this.request = request
    this.message = message
  }

  /** Returns undefined if the message has to be encoded, because it may be large or is invalid. */
  static copy(request: number, message: Message): LocalPacket | undefined {
    const small = copyPayloadIfSmall(message)
    const checked = small && schemaFor(small).safeParse(small).data // the schema copies everything but bytes
    return checked && new LocalPacket(request, checked)
  }
}

/** Accepts the messages that a service sends to itself in most transactions. */
function copyPayloadIfSmall(message: Message): Message | undefined {
  if (message.type === 'call' && message.operation === localOperation) {
    if (message.metadata) return undefined
    const args = copyIfSmall(message.args)
    return args && { ...message, args }
  }
  if (
    message.type === 'result' &&
    message.result.kind === 'value' &&
    !message.result.conflict &&
    !message.result.refusal
  ) {
    const value = copyIfSmall(message.result.value)
    return value && { ...message, result: { ...message.result, value } }
  }
  if (message.type === 'alone') return message.operations || message.lastCall ? undefined : message
  if (message.type === 'loneDecided')
    return 'results' in message.answer || 'reason' in message.answer ? undefined : message
  return message.type === 'applied' ? message : undefined
}

function copyIfSmall(payload: Payload): Payload | undefined {
  return payload.length <= maxCopiedBytes ? (new Uint8Array(payload) as Uint8Array as Payload) : undefined
}
