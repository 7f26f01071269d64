import { decodeEnvelope } from '../src/core/leader/codec.ts'
import type { Message } from '../src/core/leader/message.ts'

/** Decodes a message without the store ages that were sent with it. */
export function decodeMessage(payload: Uint8Array): Message {
  return decodeEnvelope(payload).message
}
