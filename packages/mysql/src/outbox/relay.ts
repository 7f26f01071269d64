import type { TakeOptions } from '@verdict/participant'
import type { CallKey, ParticipantName, PassedCall } from '@verdict/protocol'
import { passedCall, type StoreRequest, type TakenRow } from '@verdict/sql'
import type { Connection } from '../connection/connection.ts'
import type { SqlPart } from '../journal/rows-by-key.ts'
import { deleteCalls, keysOf, lockFreeCalls, readCall, type StoredCall } from './jobs.ts'
import { listFirstCalls } from './polling.ts'
import { msOf, now } from './time.ts'

// Rows of `verdict_call` that this participant stores for others. A branch deletes them, and the called participant
// writes them in the same transaction.

/** The participants that due calls wait for. */
export const findDestinations: StoreRequest<Connection, 'destinations'> = async (
  connection,
  participant,
  groups,
  limit,
) => {
  const first = await listFirstCalls(connection, participant)
  return first.filter(({ called, group }) => called !== participant && groups.includes(group)).slice(0, limit)
}

const isWaiting: SqlPart = { text: `state = 'waiting' and begun = false`, values: [] }

/**
 * Finds the first due calls for another participant. It skips locked calls, such as those that a prepared branch has
 * deleted. The search holds its locks only briefly, so the forwarding branch locks only the calls that it takes.
 */
export async function findFreeCalls(
  connection: Connection,
  participant: ParticipantName,
  { called, group, limit, skip, maxBytes }: TakeOptions,
): Promise<readonly CallKey[]> {
  const free: { readonly key: CallKey; readonly bytes: number }[] = []
  const page = skip + limit
  for (let offset = 0, isMore = true; isMore && free.length < page; offset += page) {
    const rows = await connection.query<(typeof free)[number]>(
      `select call_key as \`key\`, octet_length(input) + coalesce(octet_length(otherwise), 0) as bytes
        from verdict_call force index (verdict_call_due)
        where participant = ? and ${isWaiting.text} and called = ? and group_id = ? and due <= ${now} order by due limit ? offset ?`,
      [participant, called, group, page, offset],
    )
    const unlocked = new Set(await lockFreeCalls(connection, participant, keysOf(rows), isWaiting))
    free.push(...rows.filter(({ key }) => unlocked.has(key)))
    isMore = rows.length === page
  }
  let total = 0
  const fitting = free.slice(skip, page).filter(({ bytes }, index) => {
    total += bytes
    return index === 0 || total <= maxBytes
  })
  return keysOf(fitting)
}

/**
 * Deletes these calls, and returns them. Those that another session has deleted meanwhile are left out.
 * @param connection in a transaction at READ COMMITTED
 */
export async function takeCalls(
  connection: Connection,
  participant: ParticipantName,
  keys: readonly CallKey[],
): Promise<readonly PassedCall[]> {
  const free = await lockFreeCalls(connection, participant, keys, isWaiting)
  if (free.length === 0) return []
  const rows = await connection.query<StoredCall & Pick<TakenRow, 'key'> & { readonly atMs: number | null }>(
    `select call_key as \`key\`, cast(operation as binary) as operation, input, ${msOf('at')} as atMs, trace, otherwise as \`undo\`
      from verdict_call where participant = ? and call_key in (?)`,
    [participant, free],
  )
  await deleteCalls(connection, participant, free)
  return rows.map(({ atMs, ...row }) =>
    passedCall({ ...row, ...readCall(row), at: atMs === null ? null : new Date(atMs) }),
  )
}
