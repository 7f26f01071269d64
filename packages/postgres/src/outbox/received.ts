import type { CallKey, ParticipantName } from '@verdict/protocol'
import { receivedMark, receivedOwner } from '@verdict/sql'
import type { Connection } from '../connection/connection.ts'
import { tryToTuneAutovacuum } from './autovacuum.ts'

/** Returns the keys that are new. `begun` puts their rows into the index `call_begun`, which orders them by expiry. */
export async function insertReceived(
  connection: Connection,
  participant: ParticipantName,
  keys: readonly CallKey[],
  keepMs: number,
): Promise<readonly CallKey[]> {
  const byMark = new Map(keys.map((key) => [receivedMark(participant, key), key]))
  const { rows } = await connection.query<{ key: string }>({
    name: 'verdict_remember',
    text: `insert into verdict.call (participant, key, group_id, called, operation, input, due, begun, state)
      select '${receivedOwner}', key, '', '', '', '', clock_timestamp() + $2::float8 * interval '1 millisecond', true, 'discarded'
      from unnest($1::text[]) as key on conflict do nothing returning key`,
    values: [[...byMark.keys()], keepMs],
  })
  return rows.flatMap(({ key }) => byMark.get(key) ?? [])
}

export async function deleteReceived(connection: Connection, _: ParticipantName, limit: number): Promise<number> {
  await tryToTuneAutovacuum(connection) // the table may have been locked when the instance started
  const text = `delete from verdict.call where ctid = any (array(
    select ctid from verdict.call where participant = '${receivedOwner}' and called = '' and begun and due <= now()
    order by due limit $1 for update skip locked))`
  return (await connection.query({ text, values: [limit] })).rowCount ?? 0
}
