import { CommandError, type GroupClient, requestStatus } from '@verdict/admin'
import type { GroupId, StatusReport } from '@verdict/protocol'
import { sleep } from '@verdict/runtime/internal'
import type { Observation } from '../findings/observation.ts'
import { listKeys, readKey } from './keys.ts'

/** Pause between two requests while instances are answering. */
const pauseMs = 100

/** After this time, the instances that have answered so far are shown. */
const longestMs = 9_000

/** The maximum number of locks that are checked. */
export const maxLocks = 500

type Services = Pick<Observation, 'instances' | 'survey' | 'activity'>

/** What a diagnosis needs besides the status of the replicas. */
export type LeaderDetails = Services & Pick<Observation, 'locks' | 'hasMoreLocks' | 'nats'>

/**
 * Requests the services and locks from the leader. Whatever it does not report is absent, and then counts as unknown.
 * @param isFresh whether to wait for reports that are made from now on. Otherwise they may be 5 s old.
 */
export async function requestDetails(
  client: GroupClient,
  { group, replica }: Pick<StatusReport, 'group' | 'replica'>,
  isFresh = false,
): Promise<LeaderDetails> {
  const services = await requestServices(client, group, replica, isFresh).catch(unanswered)
  const locks = await requestLocks(client, group).catch(unanswered)
  return { ...services, ...locks, ...natsFacts(client) }
}

async function requestLocks(client: GroupClient, group: GroupId): Promise<LeaderDetails> {
  const keys = await listKeys(client, group, 'lock', maxLocks + 1)
  const viewed = await Promise.all(keys.slice(0, maxLocks).map((key) => readKey(client, group, key)))
  const locks = viewed.filter(({ occupants }) => occupants.length > 0)
  return { locks, ...(keys.length > maxLocks && { hasMoreLocks: true }) }
}

/** What the connection shows of the NATS server. */
export function natsFacts({ world: { bus } }: GroupClient): Pick<Observation, 'nats'> {
  const certificateEndsMs = bus.certificateEndsMs?.()
  return {
    nats: { maxPayloadBytes: bus.maxPayloadBytes, ...(certificateEndsMs !== undefined && { certificateEndsMs }) },
  }
}

function unanswered(error: unknown): undefined {
  if (error instanceof CommandError) return undefined
  throw error
}

/** Requests the services and their instances from the leader. */
export async function requestServices(
  client: GroupClient,
  group: GroupId,
  leader: string,
  isFresh: boolean,
): Promise<Services> {
  const { clock } = client.world
  const sinceMs = clock.nowMs()
  let needsNewSurvey = isFresh
  for (;;) {
    const wanted = needsNewSurvey ? ({ instances: true, fresh: true } as const) : ({ instances: true } as const)
    const { instances, survey, activity } = (await requestStatus(client, group, leader, wanted)) ?? {}
    if (instances === undefined || survey === undefined) return {}
    const waitedMs = clock.nowMs() - sinceMs
    needsNewSurvey = isFresh && survey.ageMs > waitedMs + 1
    // An instance that the leader does not know yet needs a moment to answer.
    const isDone = survey.isAnswered && survey.ageMs >= pauseMs / 2 && !needsNewSurvey
    if (isDone || waitedMs >= longestMs) return { instances, survey, ...(activity && { activity }) }
    await sleep(clock, pauseMs)
  }
}
