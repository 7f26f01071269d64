import type { CallKey, ParticipantName } from '@verdict/protocol'
import { receivedMark, receivedOwner } from '@verdict/sql'
import type { Connection } from '../connection/connection.ts'
import { rowsByKey } from '../journal/rows-by-key.ts'
import { deleteCalls, keysOf } from './jobs.ts'
import { now } from './time.ts'

const owner = receivedOwner as ParticipantName

/** Returns the keys that no committed branch has remembered. */
export async function findNew(
  connection: Connection,
  participant: ParticipantName,
  keys: readonly CallKey[],
): Promise<readonly CallKey[]> {
  const marks = keys.map((key) => receivedMark(participant, key))
  const { text, values } = rowsByKey('verdict_call', owner, marks)
  const rows = await connection.query<{ mark: string }>(`select call_key as mark from ${text}`, values)
  const found = new Set(rows.map(({ mark }) => mark))
  return keys.filter((_, at) => !found.has(marks[at] ?? ''))
}

/** The columns are not empty, because an `sql_mode` of MariaDB takes an empty text for NULL. */
export async function insertReceived(
  connection: Connection,
  participant: ParticipantName,
  keys: readonly CallKey[],
  keepMs: number,
): Promise<void> {
  const row = `('${owner}', ?, '-', '-', '-', '-', ${now} + interval ${Math.ceil(keepMs / 1_000)} second, 'discarded')`
  await connection.query(
    `insert into ${connection.database}.verdict_call (participant, call_key, group_id, called, operation, input, due, state)
      values ${keys.map(() => row).join(', ')}`,
    keys.map((key) => receivedMark(participant, key)),
  )
}

export async function deleteReceived(connection: Connection, _: ParticipantName, limit: number): Promise<number> {
  const rows = await connection.query<{ key: CallKey }>(
    `select call_key as \`key\` from verdict_call force index (verdict_call_due)
      where participant = '${owner}' and state = 'discarded' and begun = false and called = '-' and group_id = '-' and due <= ${now} limit ?`,
    [limit],
  )
  await deleteCalls(connection, owner, keysOf(rows))
  return rows.length
}
