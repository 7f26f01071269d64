import type { GroupId, RunningInstance } from '@verdict/protocol'
import { requestStatus } from './group.ts'
import type { GroupClient } from './group-client.ts'

/** Instances describe themselves within this time, or not at all. */
const replyMs = 1_200

/** The leader polls all instances every 5 s at most, so a request may have to wait for the next round. */
const longestMs = 5_000 + 2 * replyMs

/**
 * Requests the running instances of all services from the leader, as they describe themselves from now on. Undefined if the leader does not know them, as
 * one of an earlier release.
 * @throws CommandError
 */
export async function requestInstances(
  client: GroupClient,
  group: GroupId,
  leader: string,
): Promise<readonly RunningInstance[] | undefined> {
  const { clock } = client.world
  const sinceMs = clock.nowMs()
  for (;;) {
    const { instances } = (await requestStatus(client, group, leader, { instances: true })) ?? {}
    if (instances === undefined) return undefined
    const waitedMs = clock.nowMs() - sinceMs
    const fresh = instances.filter(({ ageMs }) => ageMs <= waitedMs)
    // One that has stopped is listed for some more seconds.
    const isComplete = fresh.length === instances.length || waitedMs >= longestMs
    if (waitedMs >= replyMs && isComplete) return fresh
    await new Promise<void>((resolve) => clock.after(replyMs, resolve))
  }
}
