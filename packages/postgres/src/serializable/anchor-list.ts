// The anchors that a server has, whichever instance has made them.
import type { ParticipantName, StoreFinding } from '@verdict/protocol'
import { endPrepared } from '../branch/end-prepared.ts'
import type { Gid } from '../branch/gid.ts'
import type { Connection } from '../connection/connection.ts'
import type { Query } from '../server/server-settings.ts'
import { anchorPrefix, anchorPrefixOf, isOrphan } from './statements.ts'

export interface ListedAnchor {
  readonly gid: Gid
  readonly key: string
  /** Identifies the run of the server in which it was made. */
  readonly generation: string
  readonly isOrphan: boolean
}

const selectAnchors = `
  select gid, split_part(gid, '_', 3) as key, split_part(gid, '_', 4) as generation, ${isOrphan} as "isOrphan"
  from pg_prepared_xacts where database = current_database() and starts_with(gid, $1) and gid ~ '^[a-z0-9_-]+$'`

/** @throws what the database throws */
export async function listAnchors(connection: Connection, participant: ParticipantName): Promise<ListedAnchor[]> {
  const statement = { name: 'verdict_anchors', text: selectAnchors, values: [anchorPrefixOf(participant)] }
  return (await connection.query<ListedAnchor>(statement)).rows
}

/**
 * Rolls an anchor back, unless a branch depends on it. Returns whether it is gone.
 * @throws what the database throws
 */
export async function removeAnchor(connection: Connection, { gid, key }: ListedAnchor): Promise<boolean> {
  const lock = { name: 'verdict_anchor_lock', text: 'select pg_try_advisory_lock($1::int8) as "isFree"', values: [key] }
  const { rows } = await connection.query<{ isFree: boolean }>(lock)
  if (rows[0]?.isFree !== true) return false
  try {
    return (await endPrepared(connection, gid, 'discarded')) !== 'busy'
  } finally {
    await connection.script(['select pg_advisory_unlock_all()']).catch(() => connection.destroy())
  }
}

// Predicate locks belong to the whole server, so an anchor in any database matters.
const selectOld = `
  select gid, database, split_part(gid, '_', 2) as participant from pg_prepared_xacts
  where starts_with(gid, '${anchorPrefix}') and prepared < clock_timestamp() - interval '10 seconds'
  order by prepared limit 1`

/** Reports the oldest anchor that no instance has removed. */
export async function examineAnchors(query: Query): Promise<readonly StoreFinding[]> {
  const rows = await query<Record<'gid' | 'database' | 'participant', string>>(selectOld)
  return rows.map(({ gid, database, participant }) => ({
    severity: 'warning',
    isUrgent: true,
    what: `The prepared transaction ${gid} in the database ${database} was left by serializable transactions of ${participant}. While it exists, SERIALIZABLE transactions of the whole server can run out of shared memory.`,
    cure: `Start ${participant}, or run \`verdict service recover ${participant}\`. If ${participant} has no other prepared transaction, ROLLBACK PREPARED '${gid}' is safe too.`,
  }))
}
