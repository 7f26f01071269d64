import { CommandError, type GroupClient, leaderStatus, noLeaderError } from '@verdict/admin'
import {
  type Found,
  groupOf,
  parseGroupId,
  type TransactionId,
  type TransactionNotes,
  type Unaccounted,
} from '@verdict/protocol'
import { searchFor } from '@verdict/protocol/internal'

/**
 * Reads the record of a transaction, or finds its one-phase commit at a participant.
 * @throws CommandError
 */
export async function readRecord(client: GroupClient, id: TransactionId): Promise<Found> {
  const group = groupOf(id)
  const response = await client.sendQuery(
    group,
    { type: 'look', ids: [id], ...searchFor(id, client.timeoutMs) },
    'looked',
  )
  const found = response?.message.found.find((each) => each.id === id)
  if (found === undefined) throw noLeaderError(client, group)
  return found
}

/**
 * Reads the leader's notes of a transaction. Undefined if it has none.
 * @throws CommandError
 */
export async function readNotes(
  client: GroupClient,
  id: TransactionId,
): Promise<{ readonly leader: string; readonly notes: TransactionNotes } | undefined> {
  const group = groupOf(id)
  const response = await client.sendQuery(group, { type: 'look', ids: [id], notes: true }, 'looked')
  if (response === undefined) throw noLeaderError(client, group)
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
