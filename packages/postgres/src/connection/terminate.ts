import { timers } from '@verdict/runtime'
import type { Connector } from '@verdict/sql'
import type { Connection } from './connection.ts'

const terminateTimeoutMs = 2_000 // a statement notices at its next interrupt; none of PostgreSQL's own takes longer

// The server can wait for the end of the process itself, but checks only every 100 ms. A few victims of deadlocks would then occupy all look-up sessions.
const pollSeconds = 0.002

/** For each session, a time of the server's clock at which the session existed, in seconds since 1970. */
const aliveAt = new WeakMap<Connection, string>()

/** Returns a connector whose sessions `terminate` can identify. */
export function terminable(connector: Connector<Connection>): Connector<Connection> {
  const open = async (isSpare: boolean): Promise<Connection> => {
    const connection = await connector.open(isSpare)
    try {
      const text = 'select extract(epoch from clock_timestamp())::text as now'
      const [found] = (await connection.query<{ now: string }>({ text })).rows
      if (found !== undefined) aliveAt.set(connection, found.now)
      return connection
    } catch (error) {
      connection.destroy()
      throw error
    }
  }
  return { ...connector, open }
}

/**
 * Terminates the session of an open branch at the server, which releases its locks. The server does not notice a closed socket while a statement runs.
 *
 * A process id can belong to another client by now. After a failover the server has another timeline, and after a restart the process is younger than the
 * branch's session. In both cases nothing is terminated. A proxy can also give the same process to another client, so behind a proxy the process must
 * still hold the branch's tag.
 */
export async function terminate(lookupSession: Connection, victim: Connection): Promise<void> {
  if (lookupSession.history !== victim.history) return
  // The server hides the start of a session from some roles.
  const text = `select pg_terminate_backend(pid), pg_sleep($2) from pg_stat_get_activity($1)
    where extract(epoch from coalesce(backend_start, pg_postmaster_start_time())) <= $3::numeric
      and ($4::bigint is null or exists (select from pg_locks tag
        where tag.pid = $1 and locktype = 'advisory' and objsubid = 1 and (classid::bigint << 32 | objid::bigint) = $4))`
  const values = [victim.pid, pollSeconds, aliveAt.get(victim), victim.proxied?.tag ?? null]
  const endMs = timers.nowMs() + terminateTimeoutMs
  for (let exists = true; exists && timers.nowMs() < endMs; )
    exists = (await lookupSession.query({ text, values })).rows.length > 0
}
