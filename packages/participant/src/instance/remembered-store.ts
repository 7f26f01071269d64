import { cutText, encodePacket, type ParticipantName, type Recall, type Subjects } from '@verdict/protocol'
import type { World } from '@verdict/runtime'
import { fingerprintOf, makeInstanceId } from '../core/instance-id.ts'
import { answerMs, readMessage } from './store-check.ts'

/** Asks whether a group remembers this store for a participant, without making it remember one. False if no group replies in time. */
export async function isStoreRemembered(
  {
    world,
    subjects,
    participant,
  }: { readonly world: World; readonly subjects: Subjects; readonly participant: ParticipantName },
  { lineage, text }: { readonly lineage: string; readonly text: string },
): Promise<boolean> {
  const instance = makeInstanceId(world.random.bytes(12), undefined)
  const replyTo = subjects.standingInstance(participant, instance)
  const { promise, resolve } = Promise.withResolvers<boolean>()
  const replies = world.bus.subscribe(replyTo, ({ payload }) => {
    const reply = readMessage(payload)
    if (reply?.type === 'recalled') resolve(reply.isRemembered === true)
  })
  const timer = world.clock.after(answerMs, () => resolve(false))
  try {
    const message: Recall = {
      type: 'recall',
      instance,
      store: { mark: fingerprintOf(lineage), text: cutText(text) },
      onlyAsks: true,
    }
    world.bus.publish(subjects.recall(participant), encodePacket({ request: 0, message }), {
      replyTo,
      onNoResponders: () => resolve(false),
    })
    return await promise
  } finally {
    timer.cancel()
    replies.unsubscribe()
  }
}
