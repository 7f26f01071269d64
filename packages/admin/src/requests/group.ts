import {
  type GroupId,
  type GroupName,
  noLeaderMessage,
  parseGroupId,
  type Status,
  type StatusReport,
} from '@verdict/protocol'
import { CommandError } from '../process/exit-codes.ts'
import type { GroupClient, GroupReply } from './group-client.ts'

/** Id and replicas of a group, from its leader or its manifest. */
export interface KnownGroup {
  readonly group: GroupId
  readonly replicas: readonly string[]
}

/**
 * How long the leader may take to reply after a follower has: a follower without a leader may have left the group, or
 * be cut off from it.
 */
const leaderGraceMs = 500

/**
 * Finds a group by its name: its leader replies with id and replicas.
 * @throws CommandError
 */
export async function findGroup(
  client: GroupClient,
  name: GroupName,
): Promise<KnownGroup & { readonly leader: string }> {
  const response = await client.request({
    subject: client.subjects.hello(name, client.owner),
    message: { type: 'hello' },
    answer: 'welcome',
    from: ({ group }) => parseGroupId(group).name === name,
  })
  if (response === undefined) throw noLeaderError(client, name)
  const { by, message } = response
  return { group: by.group, leader: by.replica, replicas: message.replicas }
}

/**
 * Finds the replicas of a group, also while it has no leader: then all that its followers name.
 * @param wanted the group's id, if it is known
 * @throws CommandError if none replies, or followers of several groups with this name
 */
export async function findReplicas(client: GroupClient, name: GroupName, wanted?: GroupId): Promise<KnownGroup> {
  const { clock } = client.world
  const byFollowers: GroupReply<'welcome'>[] = []
  let graceUntilMs = Infinity
  const last = await client.request({
    subject: client.subjects.hello(name, client.owner),
    message: { type: 'hello', leaderless: true },
    usesEveryServer: true,
    answer: 'welcome',
    from: ({ group }) => (wanted === undefined ? parseGroupId(group).name === name : group === wanted),
    isEnough: (reply) => {
      if (reply.message.leads !== false) return true
      byFollowers.push(reply)
      graceUntilMs = Math.min(graceUntilMs, clock.nowMs() + leaderGraceMs)
      return clock.nowMs() >= graceUntilMs
    },
  })
  if (last !== undefined && last.message.leads !== false)
    return { group: last.by.group, replicas: last.message.replicas }
  const [group, ...others] = new Set(byFollowers.map(({ by }) => by.group))
  if (group === undefined) throw noLeaderError(client, name)
  if (others.length > 0) {
    const all = [group, ...others].join(' and ')
    throw new CommandError(
      'unavailable',
      `${all} have the same name and no leader. Choose one of them with --manifest.`,
    )
  }
  return { group, replicas: [...new Set(byFollowers.flatMap(({ message }) => message.replicas))] }
}

/** Requests the status of one replica. Undefined if there is no reply. */
export async function requestStatus(
  client: GroupClient,
  group: GroupId,
  replica: string,
  more: Pick<Status, 'instances' | 'fresh'> = {},
): Promise<StatusReport | undefined> {
  const response = await client.request({
    subject: client.subjects.status(group, replica, client.owner),
    message: { type: 'status', ...more },
    usesEveryServer: true,
    answer: 'statusReport',
    from: (by) => by.group === group && by.replica === replica,
  })
  return response?.message
}

/** Requests the status of the leader. A follower may not have applied the last decisions yet. */
export async function leaderStatus(
  client: GroupClient,
  name: GroupName,
  more?: Pick<Status, 'instances'>,
): Promise<StatusReport> {
  const { group, leader } = await findGroup(client, name)
  const report = await requestStatus(client, group, leader, more)
  if (report?.role === 'leader') return report
  throw new CommandError('unavailable', `${leader} has just stopped leading the group ${group}. Try again.`)
}

/** The error for a request that no leader has answered. */
export function noLeaderError({ world, namespace, timeoutMs: waitedMs }: GroupClient, group: string): CommandError {
  const { bus, clock } = world
  const trouble = bus.trouble?.(clock.nowMs() - waitedMs)
  return new CommandError('unavailable', noLeaderMessage({ group, namespace, waitedMs, address: bus.address, trouble }))
}
