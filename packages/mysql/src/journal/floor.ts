import { ResourceUnfitError } from '@verdict/participant'
import { type Epoch, type GroupId, groupOf, type ParticipantName, parseId, type TransactionId } from '@verdict/protocol'
import {
  type DeletePage,
  expectedJournal,
  type PassedRow,
  replacedJournal,
  type StoreRequest,
  throwStoreError,
  warnOfLoss,
} from '@verdict/sql'
import type { Connection } from '../connection/connection.ts'
import { flush } from './row-lookup.ts'
import { rowsByKey } from './rows-by-key.ts'

// Floors, and the deletion of rows below them (rule R12). Phase two works at READ COMMITTED: so each statement sees the
// present floor, and a deletion locks no gaps, in which branches write their rows.

/** Raises the floor of a group. Returns whether it was lower before. */
export const raiseFloor: StoreRequest<Connection, 'raiseFloor'> = async (connection, participant, group, floor) => {
  const key = [participant, group]
  await connection.query('insert ignore into verdict_floor (participant, group_id, epoch) values (?, ?, 0)', key)
  const text = 'update verdict_floor set epoch = ? where participant = ? and group_id = ? and epoch < ?'
  const raised = await connection.change(text, [floor, ...key, floor])
  return raised === 1 ? 'raised' : 'stood'
}

interface Floor {
  readonly group: GroupId
  readonly epoch: Epoch
}

export const readFloors: StoreRequest<Connection, 'floors'> = async (connection, participant) => {
  const text = `select group_id as \`group\`, epoch from ${connection.database}.verdict_floor where participant = ? and epoch > 0`
  const rows = await connection.query<Floor>(text, [participant])
  return new Map(rows.map(({ group, epoch }) => [group, epoch]))
}

/**
 * Whether an id is at or below the present floor. It is called after each row that is written, so it also checks that
 * the row went to the right journal.
 * @throws ResourceUnfitError if the journal was replaced since the instance started (rule R9)
 */
export async function isExpired(
  connection: Connection,
  participant: ParticipantName,
  id: TransactionId,
): Promise<boolean> {
  const { database } = connection
  const text = `select (select id from ${database}.verdict_store limit 1) as store,
    (select epoch from ${database}.verdict_floor where participant = ? and group_id = ? and epoch > 0) as epoch`
  const [found] = await connection.query<{ store: string | null; epoch: Epoch | null }>(text, [
    participant,
    groupOf(id),
  ])
  const expected = expectedJournal(connection, id)
  if (expected !== undefined && found?.store !== expected) {
    warnOfLoss(replacedJournal)
    throwStoreError(new ResourceUnfitError(replacedJournal))
  }
  const floor = found?.epoch ?? undefined
  return floor !== undefined && parseId(id).epoch <= floor
}

/** Deletes one page of expired journal rows. It skips the rows of prepared branches, which are not committed. */
export const deletePage: DeletePage<Connection> = async (connection, participant, { after, before }, limit) => {
  const text = `select id, digest, token, state = 'committed' and mode = 'logged' as isLogged from verdict_branch
      where participant = ? and id > ? and id < ? order by id limit ?`
  const rows = await connection.query<Omit<PassedRow, 'isLogged'> & { isLogged: number }>(text, [
    participant,
    after,
    before,
    limit,
  ])
  const gone = rows.filter(({ isLogged }) => isLogged === 0).map(({ id }) => id)
  if (gone.length > 0) await deleteRows(connection, participant, gone)
  // The group counts a swept row as an acknowledgement of its commit (rule R13).
  if (gone.length < rows.length) await flush(connection)
  return rows.map((row) => ({ ...row, isLogged: row.isLogged === 1 }))
}

/** Deletes the journal rows of transactions that their coordinator group has forgotten. */
export const forgetRows: StoreRequest<Connection, 'forget'> = async (connection, participant, ids) => {
  const floors = await readFloors(connection, participant)
  const old = ids.filter((id) => parseId(id).epoch <= (floors.get(groupOf(id)) ?? -1))
  if (old.length === 0) return
  // Select the committed rows first, because a DELETE would wait for the row of a prepared branch.
  const text = `select id from verdict_branch where participant = ? and id in (?) and state = 'committed' and mode = 'logged'`
  const rows = await connection.query<{ id: TransactionId }>(text, [participant, old])
  const committed = rows.map(({ id }) => id)
  if (committed.length > 0) await deleteRows(connection, participant, committed)
}

async function deleteRows(
  connection: Connection,
  participant: ParticipantName,
  ids: readonly TransactionId[],
): Promise<void> {
  const { text, values } = rowsByKey('verdict_branch', participant, ids)
  await connection.query(`delete verdict_branch from ${text}`, values)
}
