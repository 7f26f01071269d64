import type { CallKey } from '@verdict/protocol'
import type { Connection } from '../connection/connection.ts'
import { now } from './time.ts'

// An attempt locks only the row of its call. But at REPEATABLE READ and SERIALIZABLE, InnoDB extends that lock to the
// gap before the row if a page is split there. No transaction could then store a call whose key falls into the gap
// until the attempt ends, so a hanging call would make transactions abort and other calls run again.
//
// The attempt therefore first inserts a guard: a row with the same key and a participant that sorts before every real
// one. No new call falls between the two rows. The guard itself has only the implicit lock of an insert, which a split
// does not extend. The attempt deletes it before the commit, so it is never committed.

/** Identifies the guard row of an attempt. */
export interface GapGuard {
  readonly key: CallKey
  /** It differs for each attempt, so that two attempts of one call do not wait for each other here. */
  readonly participant: string
}

const uniqueLength = 20 // The name of an XA transaction ends with this many random characters.

/** Returns the guard for the attempt in this XA transaction, or undefined if its isolation level has no gap locks. */
export function gapGuardOf(level: string, xa: string, key: CallKey): GapGuard | undefined {
  if (['read committed', 'read uncommitted'].includes(level)) return undefined
  return { key, participant: `#${xa.slice(-uniqueLength)}` }
}

/** SQL that inserts the guard. It takes the key and the participant as values. */
export const insertGapGuard: string = `insert into verdict_call (call_key, participant, group_id, called, operation, input, due, state)
  values (?, ?, '-', '-', '-', '-', ${now}, 'discarded')`

/** Deletes the guard. The operation may have chosen another database or character set for the session. */
export async function deleteGapGuard(connection: Connection, { key, participant }: GapGuard): Promise<void> {
  const table = `${connection.database}.verdict_call`
  await connection.query(
    `delete ${table} from ${table} force index (primary)
      where call_key = _ascii ? collate ascii_bin and participant = _ascii ? collate ascii_bin`,
    [key, participant],
  )
}
