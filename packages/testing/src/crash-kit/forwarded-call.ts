import { encodePayload, type TransactionId } from '@verdict/protocol'
import { callKey, encodeCallRefusal } from '@verdict/protocol/internal'
import type { Example } from './example.ts'

/** Returns the example as another service forwards it to `receiveOperation`, which is how a compensation arrives. */
export function forwardedCall(
  { call, refusal, refusedCall }: Pick<Example, 'call' | 'refusal' | 'refusedCall'>,
  owner: string,
  id: TransactionId,
): object {
  const { operation } = call
  const input = encodePayload(call.input, `The input of ${operation}`)
  const undo = refusal && {
    undo: encodeCallRefusal({ code: refusal, message: '', retryable: false, participant: owner, ...refusedCall }),
  }
  return { key: callKey(id, 1), operation, input, ...undo }
}
