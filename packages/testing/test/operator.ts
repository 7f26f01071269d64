import {
  type CallEnd,
  type CallEnded,
  type CallKey,
  decodePacket,
  decodePayload,
  encodePacket,
  groupOf,
  type InboxToken,
  makeToken,
  namespace,
  ownerName,
  participantName,
  type ShownCall,
  subjects,
} from '@verdict/protocol'
import { transactionOfCall } from '@verdict/protocol/internal'
import type { World } from '@verdict/runtime'

/** What an operator sees of a deferred call. */
export interface OperatorAnswer extends Pick<CallEnded, 'ended' | 'refused'> {
  readonly shown: ShownCall | undefined
}

/**
 * Looks up a deferred call as the operator `ops`, and stops or ends it, as `verdict call` does. The group is that of
 * its transaction.
 */
export async function endCall(
  { bus, random }: Pick<World, 'bus' | 'random'>,
  participant: string,
  key: string,
  end: CallEnd,
): Promise<OperatorAnswer> {
  const of = subjects(namespace())
  const [ops, token] = [ownerName('ops'), makeToken<InboxToken>(random.bytes(12))]
  const { promise, resolve } = Promise.withResolvers<CallEnded>()
  const replies = bus.subscribe(of.answers(ops, token), ({ payload }) => {
    const { message } = decodePacket(payload)
    if (message.type === 'callEnded') resolve(message)
  })
  await bus.flush()
  const message = { type: 'endCall', participant: participantName(participant), key: key as CallKey, end } as const
  const group = groupOf(transactionOfCall(message.key))
  bus.publish(of.operate(group, ops), encodePacket({ request: 1, message }), { replyTo: of.inbox(ops, token) })
  const { shown, ended, refused } = await promise
  replies.unsubscribe()
  return {
    shown: shown && (decodePayload(shown, 'A deferred call') as ShownCall),
    ...(ended !== undefined && { ended }),
    ...(refused && { refused }),
  }
}
