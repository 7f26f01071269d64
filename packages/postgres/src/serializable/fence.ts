import type { ParticipantName } from '@verdict/protocol'
import { waitForEarlierRun } from '@verdict/sql'
import type { Connection } from '../connection/connection.ts'
import { listAnchors, removeAnchor } from './anchor-list.ts'

// The recovery after a crash keeps the postmaster, but resets the statistics. A reset by hand only causes a short wait.
const selectGeneration = `
  select left(encode(sha256(convert_to(concat(extract(epoch from pg_postmaster_start_time()), ' ',
    extract(epoch from pg_stat_get_bgwriter_stat_reset_time()), ' ', $1::text), 'UTF8')), 'hex'), 12) as generation`

/** A restart ends every session, so a session passes the fence once. */
const generations = new WeakMap<Connection, string>()

/**
 * A restart or a failover keeps prepared transactions, but forgets the conflicts between them. So no anchor is made
 * until the branches of earlier runs of the server have ended (rule R40). Returns the generation of this run.
 * @throws ResourceRefusal if that takes too long, and what the database throws
 */
export async function passFence(connection: Connection, participant: ParticipantName): Promise<string> {
  const known = generations.get(connection)
  if (known !== undefined) return known
  const { rows } = await connection.query<{ generation: string }>({
    text: selectGeneration,
    values: [connection.history],
  })
  const generation = rows[0]?.generation
  if (generation === undefined) throw new Error('broken invariant: the generation is one row')
  await waitForEarlierRun(async () => {
    const used: string[] = []
    for (const anchor of await listAnchors(connection, participant))
      if (anchor.generation !== generation && !(await removeAnchor(connection, anchor))) used.push(anchor.gid)
    return used
  })
  generations.set(connection, generation)
  return generation
}
