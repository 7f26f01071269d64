import type { BranchKey, Collected } from '@verdict/participant'
import { type GroupId, type IdRange, idsUpTo, type ParticipantName, type TransactionId } from '@verdict/protocol'
import type { StoreRequest } from '../connection/store-requests.ts'

/** A row of the journal at or below the floor. */
export interface PassedRow extends BranchKey {
  /** Whether it was committed by the decision of a group, which alone knows whether the row is still needed. */
  readonly isLogged: boolean
}

/** Returns the first rows of a range, and deletes those that are not logged. */
export type DeletePage<Connection> = (
  connection: Connection,
  participant: ParticipantName,
  range: IdRange,
  limit: number,
) => Promise<readonly PassedRow[]>

/** The statements of a database for floors, and for the rows below them. */
export interface FloorStatements<Connection> {
  readonly raiseFloor: StoreRequest<Connection, 'raiseFloor'>
  readonly readFloors: StoreRequest<Connection, 'floors'>
  readonly deletePage: DeletePage<Connection>
  readonly forgetRows: StoreRequest<Connection, 'forget'>
}

/**
 * One step through the rows at or below the floor (rule R12), in the order of the primary key. The rows of an epoch
 * were written next to each other, so their deletion leaves whole pages.
 */
export async function collectPassed<Connection>(
  connection: Connection,
  participant: ParticipantName,
  { readFloors, deletePage }: FloorStatements<Connection>,
  group: GroupId,
  limit: number,
  after: TransactionId | undefined,
): Promise<Collected> {
  // The floor is read first, so it is committed, and keeps each deleted row from being written again.
  const floor = (await readFloors(connection, participant)).get(group)
  const passed: PassedRow[] = []
  for (const range of floor === undefined ? [] : idsUpTo(group, floor, after)) {
    passed.push(...(await deletePage(connection, participant, range, limit - passed.length)))
    if (passed.length >= limit) break
  }
  const logged = passed.filter(({ isLogged }) => isLogged).map(({ id, digest, token }) => ({ id, digest, token }))
  return {
    deleted: passed.length - logged.length,
    logged,
    last: passed.length < limit ? undefined : passed.at(-1)?.id,
  }
}
