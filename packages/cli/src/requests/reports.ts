import { CommandError, exitCodes, findReplicas, type GroupClient, type KnownGroup, requestStatus } from '@verdict/admin'
import { type GroupId, parseGroupId, type StatusReport } from '@verdict/protocol'

/** The replies of a group's replicas to a request for their status. */
export interface GroupReports {
  readonly group: GroupId
  readonly answered: readonly ReplicaReply[]
}

/** Reply of one replica; without `report` there was none, or `why` explains why it could not be used. */
export interface ReplicaReply {
  readonly replica: string
  readonly report?: StatusReport
  readonly why?: string
  readonly clock?: ClockDifference
}

/** How far the clock of a replica's machine is ahead of the one here. */
export interface ClockDifference {
  readonly aheadMs: number
  /** Half the time until the reply, in which the replica may have read its clock at any moment. */
  readonly uncertainMs: number
}

/**
 * Requests the status of all known replicas at once, and then of members that joined later, as these replicas or the
 * leader name them.
 * @throws CommandError if no request can be sent
 */
export async function requestReports(client: GroupClient, { group, replicas }: KnownGroup): Promise<GroupReports> {
  const answered: ReplicaReply[] = []
  const requestAll = async (ids: readonly string[]): Promise<void> => {
    const others = ids.filter((id) => !answered.some(({ replica }) => replica === id))
    if (others.length === 0) return
    answered.push(...(await Promise.all(others.map((replica) => requestReport(client, group, replica)))))
    await requestAll(membersOf(answered).all)
  }
  await requestAll(replicas)
  const isLed = answered.some(({ report }) => report?.role === 'leader')
  if (!isLed) await requestAll(await otherReplicas(client, group))
  return { group, answered }
}

/** Replicas that the group names by now. Empty if none replies. */
async function otherReplicas(client: GroupClient, group: GroupId): Promise<readonly string[]> {
  try {
    return (await findReplicas(client, parseGroupId(group).name, group)).replicas
  } catch (error) {
    if (error instanceof CommandError) return []
    throw error
  }
}

async function requestReport(client: GroupClient, group: GroupId, replica: string): Promise<ReplicaReply> {
  const { clock } = client.world
  const sentMs = clock.wallMs()
  try {
    const report = await requestStatus(client, group, replica)
    if (report === undefined) return { replica }
    const uncertainMs = (clock.wallMs() - sentMs) / 2
    const { wallMs } = report
    return {
      replica,
      report,
      ...(wallMs !== undefined && { clock: { aheadMs: wallMs - sentMs - uncertainMs, uncertainMs } }),
    }
  } catch (error) {
    // The other replicas are still shown, unless this command cannot send requests at all.
    if (error instanceof CommandError && error.exitCode !== exitCodes.unavailable)
      return { replica, why: error.message }
    throw error
  }
}

/** Members of a group, learners included. */
interface Membership {
  readonly all: readonly string[]
  readonly learners: readonly string[]
}

/**
 * Returns the members of the group, as the replica with the newest log knows them. Empty if only replicas of early
 * versions reply, which do not report members.
 */
export function membersOf(answered: readonly ReplicaReply[]): Membership {
  const reports = answered.flatMap(({ report }) => (report?.voters?.length ? [report] : []))
  const [newest] = reports.toSorted((a, b) => b.term - a.term || b.lastIndex - a.lastIndex)
  const { voters = [], learners = [] } = newest ?? {}
  return { all: [...voters, ...learners], learners }
}
