import {
  type Found,
  type GroupId,
  type GroupName,
  groupOf,
  noLeaderMessage,
  parseGroupId,
  type Status,
  type StatusReport,
  type TransactionId,
  type TransactionNotes,
  type Unaccounted,
} from '@verdict/protocol'
import { searchFor } from '@verdict/protocol/internal'
import { CommandError } from '../terminal/exit-codes.ts'
import type { GroupClient, GroupReply } from './group-client.ts'

/** Id and replicas of a group, from its leader or its manifest. */
export interface KnownGroup {
  readonly group: GroupId
  readonly replicas: readonly string[]
}

/** How long the leader may take to reply after a follower has: a follower without a leader may have left the group, or be cut off from it. */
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
  if (response === undefined) throw noLeader(client, name)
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
  if (group === undefined) throw noLeader(client, name)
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

/**
 * Reads the record of a transaction, or finds its one-phase commit at a participant.
 * @throws CommandError
 */
export async function readRecord(client: GroupClient, id: TransactionId): Promise<Found> {
  const group = groupOf(id)
  const response = await client.request({
    subject: client.subjects.look(group, client.owner),
    message: { type: 'look', ids: [id], ...searchFor(id, client.timeoutMs) },
    answer: 'looked',
    from: (by) => by.group === group,
  })
  const found = response?.message.found.find((each) => each.id === id)
  if (found === undefined) throw noLeader(client, group)
  return found
}

/**
 * Reads the leader's notes of a transaction. Undefined if it has none, or is of an earlier version.
 * @throws CommandError
 */
export async function readNotes(
  client: GroupClient,
  id: TransactionId,
): Promise<{ readonly leader: string; readonly notes: TransactionNotes } | undefined> {
  const group = groupOf(id)
  const response = await client.request({
    subject: client.subjects.look(group, client.owner),
    message: { type: 'look', ids: [id], notes: true },
    answer: 'looked',
    from: (by) => by.group === group,
  })
  if (response === undefined) throw noLeader(client, group)
  const { by, message } = response
  return message.notes && { leader: by.replica, notes: message.notes }
}

/** What a group knows of a transaction. */
export interface TransactionView {
  readonly found: Found
  /** Participants that hold it, if there is no record because the group was restored. */
  readonly held?: Unaccounted
  /** Participants whose votes are missing, if there is no record because it is not decided yet. */
  readonly awaited?: readonly string[]
}

/**
 * Reads the record of a transaction. Without one it requests what the leader knows.
 * @throws CommandError
 */
export async function findTransaction(client: GroupClient, id: TransactionId): Promise<TransactionView> {
  const found = await readRecord(client, id)
  return found.kind === 'recorded' ? { found } : { found, ...(await findUndecided(client, id)) }
}

/** Requests what the leader knows of a transaction without a record. Empty if there is no reply. */
export async function findUndecided(
  client: GroupClient,
  id: TransactionId,
): Promise<Pick<TransactionView, 'held' | 'awaited'>> {
  try {
    const { unaccounted, collecting } = await leaderStatus(client, parseGroupId(groupOf(id)).name)
    const held = unaccounted?.find((each) => each.id === id)
    const awaited = collecting?.find((each) => each.id === id)?.waitingFor
    return { ...(held && { held }), ...(awaited && { awaited }) }
  } catch (error) {
    if (error instanceof CommandError) return {}
    throw error
  }
}

/** Requests the status of the leader. A follower may not have applied the last decisions yet. */
export async function leaderStatus(client: GroupClient, name: GroupName): Promise<StatusReport> {
  const { group, leader } = await findGroup(client, name)
  const report = await requestStatus(client, group, leader)
  if (report?.role === 'leader') return report
  throw new CommandError('unavailable', `${leader} has just stopped leading the group ${group}. Try again.`)
}

function noLeader({ world, namespace, timeoutMs: waitedMs }: GroupClient, group: string): CommandError {
  const { bus, clock } = world
  const trouble = bus.trouble?.(clock.nowMs() - waitedMs)
  return new CommandError('unavailable', noLeaderMessage({ group, namespace, waitedMs, address: bus.address, trouble }))
}
