import { type GroupId, parseGroupId, readOwner, type Subjects } from '@verdict/protocol'
import { FairQueue, type Subscription, type World } from '@verdict/runtime'
import { readPacket } from '../welcome.ts'
import type { ActivityHistory } from './activity-history.ts'

/**
 * Adds the reports of clients to a history. Followers listen too, so that a new leader has the same history. A report
 * travels in a `hello`, because every client and replica already has the NATS permission for that subject.
 */
export function listenForActivity(
  ports: { readonly world: World; readonly subjects: Subjects; readonly group: GroupId },
  history: ActivityHistory,
): Subscription {
  const { world, subjects, group } = ports
  const queue = new FairQueue(world, () => undefined) // the leader reports unusable messages
  return queue.subscribe(subjects.hello(parseGroupId(group).name, '*'), ({ subject, payload }) => {
    const message = readPacket(payload)?.message
    if (message?.type === 'hello' && message.activity !== undefined)
      history.add(world.clock.nowMs(), message.activity, readOwner(subject))
  })
}
