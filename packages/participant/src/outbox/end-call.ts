import {
  type CallEnded,
  cutReason,
  encodePayload,
  messageOf,
  type ParticipantName,
  type Reason,
  reasonCodes,
} from '@verdict/protocol'
import { isRefusal } from '../contract/refusal.ts'
import type { Inbound } from '../core/inbound.ts'
import { endCall } from './compensation.ts'
import { callStore } from './enqueue.ts'
import type { OutboxContext } from './host.ts'
import { shownCall } from './requests.ts'

/** Answers an operator's request for a deferred call, and stops or ends the call if that was requested (rule R34). Never rejects. */
export async function answerOperator(
  context: OutboxContext,
  { from, message: { key, end, passed } }: Extract<Inbound, { kind: 'end-call' }>,
): Promise<void> {
  if (passed === undefined) return
  const { participant, emit } = context
  const answer = async (): Promise<Omit<CallEnded, 'type' | 'n'>> => {
    const store = callStore(context)
    const found = await store.find(key)
    if (found === undefined) return {}
    const ended = end && (await endCall(context, store, { group: from, as: passed.as }, found, end))
    const shown = encodePayload(shownCall(participant, found), 'A deferred call')
    return { shown, ...(ended !== undefined && { ended }) }
  }
  const given = await answer().catch((error: unknown) => {
    if (!isRefusal(error)) emit({ kind: 'failed', what: 'answering an operator', error })
    return { refused: reasonOf(error, participant) }
  })
  context.replyToOperator(from, { type: 'callEnded', n: passed.n, ...given })
}

function reasonOf(error: unknown, participant: ParticipantName): Reason {
  const { code, retryable } = isRefusal(error) ? error : { code: reasonCodes.operationFailed, retryable: true }
  return cutReason({ code, message: messageOf(error), retryable, participant })
}
