import { timers } from '@verdict/runtime'
import type { Connector } from '@verdict/sql'
import type { Connection } from './connection.ts'

const terminateTimeoutMs = 2_000 // a statement notices at its next interrupt; none of PostgreSQL's own takes longer

// The server can wait for the end of the process itself, but checks only every 100 ms. A few rollbacks would then
// occupy all look-up sessions.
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
 * Terminates the session of an open branch at the server, which releases its locks. The server does not notice a closed
 * socket while a statement runs.
 *
 * A process id can belong to another client by now. After a failover the server has another timeline, and after a
 * restart the process is younger than the branch's session. In both cases nothing is terminated. A proxy can also give
 * the same process to another client, so behind a proxy the process must still hold the branch's tag.
 */
export async function terminate(lookupSession: Connection, victim: Connection): Promise<void> {
  const endMs = timers.nowMs() + terminateTimeoutMs
  for (let exists = true; exists && timers.nowMs() < endMs;)
    exists = await signal(lookupSession, victim, `pg_terminate_backend(pid), pg_sleep(${pollSeconds})`)
}

/**
 * Cancels the running statement of an open branch, with the same checks as `terminate`. Returns whether the signal was
 * sent.
 *
 * Once this has returned, the signal is pending in the process, and a process discards a cancellation before it begins
 * its next statement. So a statement that is sent afterwards cannot be cancelled. If this throws, the signal may still
 * come, and the session must not be used again.
 */
export function cancel(lookupSession: Connection, victim: Connection): Promise<boolean> {
  return signal(lookupSession, victim, 'pg_cancel_backend(pid)')
}

/** Evaluates `calls` for the process of a session, if it still belongs to that session. */
async function signal(lookupSession: Connection, victim: Connection, calls: string): Promise<boolean> {
  if (lookupSession.history !== victim.history) return false
  // The server hides the start of a session from some roles.
  const text = `select ${calls} from pg_stat_get_activity($1)
    where extract(epoch from coalesce(backend_start, pg_postmaster_start_time())) <= $2::numeric
      and ($3::bigint is null or exists (select from pg_locks tag
        where tag.pid = $1 and locktype = 'advisory' and objsubid = 1 and (classid::bigint << 32 | objid::bigint) = $3))`
  const values = [victim.pid, aliveAt.get(victim), victim.proxied?.tag ?? null]
  return (await lookupSession.query({ text, values })).rows.length > 0
}
