import type { FoundDestination, TakeOptions } from '@verdict/participant'
import type { ParticipantName, PassedCall } from '@verdict/protocol'
import { passedCall, type StoreRequest, type TakenRow } from '@verdict/sql'
import type { Connection } from '../connection/connection.ts'
import { withIndexScans } from './planner.ts'

// Rows of `verdict.call` that this participant stores for others. A branch deletes them, and the called participant
// writes them in the same transaction.

/**
 * The participants that due calls wait for. Each step reads the next pair of participant and group from the index, so a
 * million calls for one of them cost no more than one.
 */
export const findDestinations: StoreRequest<Connection, 'destinations'> = async (
  connection,
  participant,
  groups,
  limit,
) => {
  const next = (after: string): string => `(
      select called, group_id, due from verdict.call
      where participant = $1 and state = 'waiting' and not begun ${after}
      order by called, group_id, due limit 1
    )`
  const { rows } = await connection.query<FoundDestination>({
    name: 'verdict_destinations',
    text: `with recursive line as (
        ${next('')}
        union all
        select found.* from line, lateral ${next('and (called, group_id) > (line.called, line.group_id)')} found
      )
      select called, group_id as group, (extract(epoch from now() - due) * 1000)::float8 as "dueForMs" from line where called <> $1 and group_id = any ($2) and due <= now() limit $3`,
    values: [participant, groups, limit],
  })
  return rows
}

/**
 * Deletes the first due calls for another participant, and returns them. Rows that another session has deleted are left
 * out, also while its branch is prepared. The addresses are an array, since PostgreSQL may run a plain sub-select of IN
 * again for each row, and then finds the next ones each time.
 */
export async function takeCalls(
  connection: Connection,
  participant: ParticipantName,
  { called, group, limit, skip, maxBytes }: TakeOptions,
): Promise<readonly PassedCall[]> {
  const statement = {
    name: 'verdict_pass',
    text: `delete from verdict.call where ctid = any (array(
        select ctid from (
          select ctid, bytes, sum(bytes) over (order by due, key) as total from (
            select ctid, key, due, octet_length(input) + coalesce(octet_length(otherwise), 0) as bytes from verdict.call
            where participant = $1 and called = $2 and group_id = $3 and state = 'waiting' and not begun and due <= now()
            order by due offset $4 limit $5 for update skip locked
          ) free
        ) sized where total = bytes or total <= $6
      ))
      returning key, operation, input, to_char(at at time zone 'utc', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"') as at, trace, otherwise as undo`,
    values: [participant, called, group, skip, limit, maxBytes],
  }
  const { rows } = await withIndexScans(connection, () =>
    connection.query<Omit<TakenRow, 'at'> & { readonly at: string | null }>(statement),
  )
  return rows.map((row) => passedCall({ ...row, at: row.at === null ? null : new Date(row.at) }))
}
