import {
  type CallEnd,
  type CallEnded,
  type CallKey,
  type CallReport,
  decodePacket,
  decodePayload,
  type EndCall,
  encodePacket,
  encodePayload,
  type GroupId,
  groupOf,
  type InboxToken,
  makeToken,
  namespace,
  ownerName,
  participantName,
  type ShownCall,
  subjects,
  type TransactionId,
} from '@verdict/protocol'
import { severalCalls, transactionOfCall } from '@verdict/protocol/internal'
import type { World } from '@verdict/runtime'

type OperatorWorld = Pick<World, 'bus' | 'random'>

/** What an operator sees of a deferred call. */
export interface OperatorAnswer extends Pick<CallEnded, 'ended' | 'refused'> {
  readonly shown: ShownCall | undefined
}

/**
 * Looks up a deferred call as the operator `ops`, and stops or ends it, as `verdict call` does. The group is that of
 * its transaction.
 */
export async function endCall(
  world: OperatorWorld,
  participant: string,
  key: string,
  end: CallEnd,
): Promise<OperatorAnswer> {
  const order = { participant: participantName(participant), key: key as CallKey, end }
  const { shown, ended, refused } = await sendOrder(world, groupOf(transactionOfCall(order.key)), order)
  return {
    shown: shown && (decodePayload(shown, 'A deferred call') as ShownCall),
    ...(ended !== undefined && { ended }),
    ...(refused && { refused }),
  }
}

/** Lists, shows or retries the deferred calls of a participant as the operator `ops`. */
export async function requestCalls(
  { world, client }: { readonly world: OperatorWorld; readonly client: { newId(): TransactionId } },
  participant: string,
  request: object = {},
): Promise<CallReport> {
  const order = {
    participant: participantName(participant),
    key: severalCalls,
    request: encodePayload(request, 'A request'),
  }
  const { shown, refused } = await sendOrder(world, groupOf(client.newId()), order)
  if (shown === undefined) throw new Error(refused?.message)
  return decodePayload(shown, 'A report') as CallReport
}

async function sendOrder(
  { bus, random }: OperatorWorld,
  group: GroupId,
  order: Omit<EndCall, 'type'>,
): Promise<CallEnded> {
  const of = subjects(namespace())
  const [ops, token] = [ownerName('ops'), makeToken<InboxToken>(random.bytes(12))]
  const { promise, resolve } = Promise.withResolvers<CallEnded>()
  const replies = bus.subscribe(of.answers(ops, token), ({ payload }) => {
    const { message } = decodePacket(payload)
    if (message.type === 'callEnded') resolve(message)
  })
  await bus.flush()
  const message = { type: 'endCall', ...order } as const
  bus.publish(of.operate(group, ops), encodePacket({ request: 1, message }), { replyTo: of.inbox(ops, token) })
  return await promise.finally(() => replies.unsubscribe())
}
