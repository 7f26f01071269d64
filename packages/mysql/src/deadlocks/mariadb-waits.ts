// MariaDB shows its lock waits only through a cache, which it refreshes when no session has read it for 100 ms.
// Instances that read it whenever they like would keep it stale forever. So all instances read at the same ticks of the
// server's clock, and each checks that the cache is newer than its request.
import { randomUUID } from 'node:crypto'
import type { ReadBudget, SessionWait } from '@verdict/sql'
import type { Connection } from '../connection/connection.ts'

const tickUs = 125_000 // divides a second, and leaves 25 ms for the reads of all instances

const maxTicks = 3 // one late reader spoils one tick, but a monitoring tool may spoil all

/**
 * Sleeps until the next tick. The cache is fresh if it contains this very statement, which it lists because the
 * statement reads an InnoDB table.
 */
const selectIsFresh = `
  select if(sleep((${tickUs} - microsecond(now(6)) % ${tickUs}) / 1e6) = 0, (
    select count(*) from information_schema.innodb_trx where trx_mysql_thread_id = connection_id() and locate(?, trx_query)
  ), 0) as isFresh from verdict_store`

// A lock that is only requested ranks after those that are held. All transactions that have not written have the id 0,
// so such a holder is certain only if no other one has locks. The session of a prepared transaction is 0 once it has
// ended.
const selectWaits = `
  select distinct waiter.trx_mysql_thread_id as waiter, replace(held.lock_table, '\`', '') as \`table\`, held.lock_mode as mode,
    holder.trx_mysql_thread_id as session, process.user, process.host
  from (
    select requested_lock_id, blocking_lock_id, blocking_trx_id, rank() over (
      partition by requested_lock_id order by blocking_lock_id in (select requested_lock_id from information_schema.innodb_lock_waits)
    ) as nearness from information_schema.innodb_lock_waits
  ) waits
  join information_schema.innodb_trx waiter on waiter.trx_requested_lock_id = requested_lock_id
  join information_schema.innodb_locks held on held.lock_id = blocking_lock_id
  join information_schema.innodb_trx holder on holder.trx_id = blocking_trx_id and holder.trx_lock_structs > 0
  left join information_schema.processlist process on process.id = holder.trx_mysql_thread_id
  where nearness = 1
    and (blocking_trx_id <> 0 or (select count(*) from information_schema.innodb_trx where trx_id = 0 and trx_lock_structs > 0) = 1)`

/** A session that waits, and one session that blocks it. */
export interface BlockedSession {
  readonly waiter: number
  readonly table: string
  readonly mode: string
  readonly session: number
  /** Null if the session has ended. */
  readonly user: string | null
  readonly host: string | null
}

/**
 * Reads all lock waits of a MariaDB server at the next tick. The result is empty if the cache stays older than the
 * call. Sleeping costs no budget.
 */
export async function readAtNextTick(connection: Connection, budget: ReadBudget): Promise<readonly BlockedSession[]> {
  for (let tick = 0; tick < maxTicks; tick += 1) {
    const [cache] = await connection.query<{ isFresh: number }>(selectIsFresh, [randomUUID()])
    if (cache?.isFresh) return await budget.spend(() => connection.query<BlockedSession>(selectWaits))
  }
  return []
}

export function groupByWaiter(blocked: readonly BlockedSession[]): readonly SessionWait[] {
  return [...Map.groupBy(blocked, ({ waiter }) => waiter)].map(([waiter, rows]) => ({
    waiter,
    what: `a row of ${rows[0]?.table}`,
    blockers: rows.map(({ session }) => session).filter((session) => session !== 0),
  }))
}
