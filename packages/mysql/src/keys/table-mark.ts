// The table of keys is created at the first key, so a missing table may be new or lost. A row of `verdict_floor` tells
// these cases apart. No participant can have its name, and every release ignores floors of epoch 0.
import type { Connection } from '../connection/connection.ts'

const mark = '(keys)'

/** Whether an instance has used the table of keys in this database. */
export async function isTableMarked(connection: Connection): Promise<boolean> {
  return (await connection.query('select 1 from verdict_floor where participant = ? limit 1', [mark])).length > 0
}

/** Records that the table of keys exists. */
export async function markTable(connection: Connection): Promise<void> {
  if (await isTableMarked(connection)) return
  await connection.query("insert ignore into verdict_floor (participant, group_id, epoch) values (?, '', 0)", [mark])
}
