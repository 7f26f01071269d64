import { createHash } from 'node:crypto'
import { type LockHolder, maxLockHolders, type ParticipantName, type TransactionId } from '@verdict/protocol'
import {
  type DescribedSession,
  type LockInspector,
  nameSession,
  type SessionOwners,
  type SessionPools,
} from '@verdict/sql'
import type { Connection } from '../connection/connection.ts'
import { sqlStates } from '../connection/error-reason.ts'
import { sqlState } from '../connection/server-error.ts'
import { transactionOf } from './gid.ts'

// A shared advisory lock can show a number to every role without a write, and blocks no other session. Here two numbers
// stand for the participant and the transaction.
function tagOf(name: ParticipantName | TransactionId): number {
  return createHash('sha256').update(name).digest().readUInt32BE() >>> 1 // what fits into int4
}

/**
 * Tags a session with its transaction, for sessions that wait for its locks. The id is in a comment, which the server
 * shows as the session's last query, to its own role and to monitoring roles. The service sees no change.
 * It is a simple query, which leaves no snapshot behind (see `releaseSnapshot`).
 */
export async function tagSession(
  connection: Connection,
  participant: ParticipantName,
  id: TransactionId,
): Promise<void> {
  await connection.command(
    `select pg_advisory_xact_lock_shared(${tagOf(participant)}, ${tagOf(id)}) /* verdict: ${id} */`,
  )
}

// Each column is null if the role may not see it.
const sessionColumns = `substring(session.query from '/\\* verdict: ([a-z0-9_-]+) \\*/$') as marked, session.application_name as application,
    session.usename as role, host(session.client_addr) || ':' || session.client_port as address`

// Finds the sessions that hold the lock which a session waits for. Only `pg_blocking_pids` knows which of them block
// it. It reports a prepared transaction as process 0. That has no process in `pg_locks`, and is found there by the lock
// on its own xid.
const selectHolders = `
  select holder.pid, holder.mode, waited.locktype as kind, ${sessionColumns}, prepared.gid,
    exists (select from pg_locks mark where mark.pid = holder.pid and mark.locktype = 'advisory' and mark.objsubid = 2
      and mark.classid <> $3 and mark.objid = $4) as "isOwn",
    case when waited.database = (select oid from pg_database where datname = current_database())
      then waited.relation::regclass::text end as relation
  from pg_locks waited
  join pg_locks holder on holder.granted and holder.locktype = waited.locktype
    and holder.database is not distinct from waited.database and holder.relation is not distinct from waited.relation
    and holder.page is not distinct from waited.page and holder.tuple is not distinct from waited.tuple
    and holder.virtualxid is not distinct from waited.virtualxid
    and holder.transactionid is not distinct from waited.transactionid
    and holder.classid is not distinct from waited.classid and holder.objid is not distinct from waited.objid
    and holder.objsubid is not distinct from waited.objsubid
  left join pg_stat_activity session on session.pid = holder.pid
  left join pg_locks own on holder.pid is null and own.pid is null and own.locktype = 'transactionid'
    and own.virtualtransaction = holder.virtualtransaction
  left join pg_prepared_xacts prepared on prepared.transaction = own.transactionid
  where waited.pid = $1 and not waited.granted and coalesce(holder.pid, 0) = any(pg_blocking_pids($1))
    and (holder.pid is not null or prepared.gid is not null)
  limit $2`

interface Found extends DescribedSession {
  readonly pid: number | null
  readonly mode: string
  readonly kind: string
  readonly gid: string | null
  /**
   * Whether it is tagged as another participant's branch of the waiting transaction. One of the same participant is an
   * earlier copy of the call.
   */
  readonly isOwn: boolean
  readonly relation: string | null
}

/** Inspects the locks that the session of a branch waits for. */
export function lockInspector(
  { pid }: Connection,
  participant: ParticipantName,
  owners: SessionOwners,
  explain: SessionPools<Connection>['explain'],
): LockInspector {
  return {
    holdersNow: () => explain((lookupSession) => holdersFor(lookupSession, pid, participant, owners)),
    async holdersBehind(error, last) {
      if (sqlState(error) === sqlStates.lockNotAvailable) return last
      if (sqlState(error) !== sqlStates.deadlockDetected) return []
      const detail = 'detail' in error && typeof error.detail === 'string' ? error.detail : undefined
      return holdersInDeadlock(detail, pid, owners, explain)
    },
  }
}

/** The holders of the lock that a session waits for now. Empty if it does not wait. */
async function holdersFor(
  connection: Connection,
  waiter: number,
  participant: ParticipantName,
  owners: SessionOwners,
): Promise<readonly LockHolder[]> {
  const waitingId = owners.get(waiter)
  const values = [waiter, maxLockHolders, tagOf(participant), waitingId === undefined ? null : tagOf(waitingId)]
  const { rows } = await connection.query<Found>({ text: selectHolders, values })
  if (rows.length === 0) return await holdersBehindQueue(connection, waiter, owners)
  return rows.map((found) => {
    const { pid, mode, kind, gid, isOwn, relation } = found
    const what = relation ?? whatIs(kind)
    if (isOwn && waitingId !== undefined) return { what, mode, transaction: waitingId }
    if (gid === null) return { what, mode, ...nameSession(pid, found, owners, waitingId) }
    const transaction = transactionOf(gid)
    return { what, mode, ...(transaction ? { transaction } : { other: `prepared transaction ${gid}` }) }
  })
}

// A statement that conflicts with no holder of a table still waits behind an earlier request that does, such as one of
// ALTER TABLE. This finds the oldest session for which that request waits.
const selectBehindQueue = `
  select session.pid, ahead, waited.relation::regclass::text as relation, ${sessionColumns},
    (select session.backend_xid::text from pg_locks where pid = session.pid and mode = 'RowExclusiveLock'
      and relation = to_regclass('verdict.call')) as "callXid"
  from unnest(pg_blocking_pids($1)) as ahead
  join pg_locks waited on waited.pid = ahead and not waited.granted and waited.locktype = 'relation'
  join pg_stat_activity session on session.pid = any(pg_blocking_pids(ahead))
  order by session.xact_start limit 1`

interface QueueHolder extends SessionRow {
  readonly ahead: number
  readonly relation: string
  /** The holder's local transaction, if it has changed the table of deferred calls. */
  readonly callXid: string | null
}

// A running call has deleted its row, which other sessions still see, with the deleting transaction in `xmax`.
const selectCall = `select format('the deferred call %s.%s (%s)', called, operation, key) as name
  from verdict.call where xmax = $1::xid and called = participant limit 1`

/** The holder is never given as `transaction`, because that field means that its lock conflicts with the waiter. */
async function holdersBehindQueue(
  connection: Connection,
  waiter: number,
  owners: SessionOwners,
): Promise<readonly LockHolder[]> {
  const [found] = (await connection.query<QueueHolder>({ text: selectBehindQueue, values: [waiter] })).rows
  if (found === undefined) return []
  const { pid, ahead, relation, callXid } = found
  const [call] =
    callXid === null ? [] : (await connection.query<{ name: string }>({ text: selectCall, values: [callXid] })).rows
  const { transaction, other } = nameSession(pid, found, owners, undefined)
  const name = call?.name ?? other ?? `transaction ${transaction}`
  return [
    {
      what: relation,
      other: `${name}, and session ${ahead}, probably a migration, is ahead in the queue for the table`,
    },
  ]
}

const waitLine = /waits for (\w+) on ([^;]+); blocked by process (\d+)/g

interface SessionRow extends DescribedSession {
  readonly pid: number
}

async function describeSessions(connection: Connection, pids: readonly number[]): Promise<readonly SessionRow[]> {
  const text = `select pid, ${sessionColumns} from pg_stat_activity session where pid = any($1)`
  return (await connection.query<SessionRow>({ text, values: [pids] })).rows
}

/** The sessions that blocked the victim of a deadlock, from the detail of the error. */
async function holdersInDeadlock(
  detail: string | undefined,
  victim: number,
  owners: SessionOwners,
  explain: SessionPools<Connection>['explain'],
): Promise<readonly LockHolder[]> {
  const waits = [...(detail ?? '').matchAll(waitLine)].map(([, mode = '', what = '', process]) => ({
    what: whatIs(what),
    mode,
    pid: Number(process),
  }))
  const others = waits.filter(({ pid }) => pid !== victim)
  const unknownPids = others.map(({ pid }) => pid).filter((pid) => !owners.has(pid))
  const sessions = unknownPids.length === 0 ? [] : await explain((session) => describeSessions(session, unknownPids))
  return others.map(({ what, mode, pid }) => {
    const session = sessions.find((one) => one.pid === pid)
    return { what, mode, ...nameSession(pid, session, owners, owners.get(victim)) }
  })
}

/** Names what is locked. The server shows a wait for a row as a wait for the transaction that has changed the row. */
function whatIs(locked: string): string {
  return locked.startsWith('transaction') ? 'a row' : locked
}
