import type { CallKey, ParticipantName } from '@verdict/protocol'
import { receivedMark, receivedOwner } from '@verdict/sql'
import type { Connection, Statement } from '../connection/connection.ts'

/** Returns the keys that a committed branch has remembered. */
export async function findReceived(
  connection: Connection,
  participant: ParticipantName,
  keys: readonly CallKey[],
): Promise<readonly CallKey[]> {
  const { rows } = await connection.query<{ key: string }>({
    name: 'verdict_received',
    text: `select key from verdict.call where participant = '${receivedOwner}' and key = any ($1)`,
    values: [keys.map((key) => receivedMark(participant, key))],
  })
  const found = new Set(rows.map(({ key }) => key))
  return found.size === 0 ? [] : keys.filter((key) => found.has(receivedMark(participant, key)))
}

/** `begun` puts the rows into the index `call_begun`, which orders them by their expiry. */
export function insertReceived(participant: ParticipantName, keys: readonly CallKey[], keepMs: number): Statement {
  return {
    name: 'verdict_remember',
    text: `insert into verdict.call (participant, key, group_id, called, operation, input, due, begun, state)
      select '${receivedOwner}', key, '', '', '', '', clock_timestamp() + $2::float8 * interval '1 millisecond', true, 'discarded'
      from unnest($1::text[]) as key`,
    values: [keys.map((key) => receivedMark(participant, key)), keepMs],
  }
}

export async function deleteReceived(connection: Connection, _: ParticipantName, limit: number): Promise<number> {
  const text = `delete from verdict.call where ctid = any (array(
    select ctid from verdict.call where participant = '${receivedOwner}' and called = '' and begun and due <= now()
    order by due limit $1 for update skip locked))`
  return (await connection.query({ text, values: [limit] })).rowCount ?? 0
}
