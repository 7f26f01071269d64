import type { SessionWait } from '@verdict/sql'
import { transactionOf } from '../branch/gid.ts'
import type { Connection } from '../connection/connection.ts'

// Selects every lock that a session waits for, with all its holders and waiters. Every role may read these views.
// - A prepared transaction has no process. It is found by the lock on its own xid.
// - A session waits for a row by waiting for the xid of its holder, which does not show the table. The waiter usually
//   holds a tuple lock that does. Otherwise the row is in one of the tables in which both sessions have locked rows.
const selectLocks = `
  with lock as materialized (
    select *, concat_ws(' ', locktype, database, relation, page, tuple, virtualxid, transactionid, classid, objid, objsubid) as object,
      not granted and pid = any($1) as asked
    from pg_locks where mode <> 'SIReadLock')
  select pid, object, locktype as kind, mode, granted,
    case when pid is null then (
      select min(gid) from lock own join pg_prepared_xacts on transaction = own.transactionid
      where own.pid is null and own.virtualtransaction = lock.virtualtransaction) end as gid,
    case when asked and locktype not in ('tuple', 'transactionid') then to_jsonb(pg_blocking_pids(pid)) end as ahead,
    case when asked then coalesce(relation::regclass::text, case when locktype = 'transactionid' then coalesce(
      (select min(own.relation::regclass::text) from lock own where own.pid = lock.pid and own.locktype = 'tuple'),
      (select string_agg(oid::regclass::text, ' or ' order by oid) from pg_class where relkind = 'r' and oid = any(array(
        select relation from lock own where own.pid = lock.pid and own.mode like 'Row%'
        intersect select relation from lock other where other.mode like 'Row%' and other.virtualtransaction = (
          select min(virtualtransaction) from lock holder where holder.granted and holder.object = lock.object))))
    ) end) end as tables
  from lock where object in (select object from lock where not granted)`

interface Lock {
  /** Null for a prepared transaction. */
  readonly pid: number | null
  readonly object: string
  readonly kind: string
  readonly mode: string
  readonly granted: boolean
  readonly gid: string | null
  /** The processes that block this request, including those that are only ahead of it in the queue. */
  readonly ahead: readonly number[] | null
  readonly tables: string | null
}

/**
 * For each lock mode, an X marks the modes that conflict with it, in the same order (PostgreSQL's manual, "Conflicting
 * Lock Modes").
 */
const conflicts = new Map([
  ['AccessShareLock', '.......X'],
  ['RowShareLock', '......XX'],
  ['RowExclusiveLock', '....XXXX'],
  ['ShareUpdateExclusiveLock', '...XXXXX'],
  ['ShareLock', '..XX.XXX'],
  ['ShareRowExclusiveLock', '..XXXXXX'],
  ['ExclusiveLock', '.XXXXXXX'],
  ['AccessExclusiveLock', 'XXXXXXXX'],
])
const modes = [...conflicts.keys()]

/** Reads which locks these sessions wait for now, and who holds them. */
export async function readLockWaits(connection: Connection, pids: readonly number[]): Promise<readonly SessionWait[]> {
  const { rows } = await connection.query<Lock>({ name: 'verdict_lock_waits', text: selectLocks, values: [pids] })
  const granted = Map.groupBy(
    rows.filter((lock) => lock.granted),
    ({ object }) => object,
  )
  const requests = new Map(rows.filter((lock) => !lock.granted).map((lock) => [lock.pid, lock]))

  const holdersOf = ({ object, pid, mode }: Lock): readonly Lock[] =>
    (granted.get(object) ?? []).filter(
      (held) => held.pid !== pid && conflicts.get(mode)?.[modes.indexOf(held.mode)] === 'X',
    )

  // A tuple lock is only the first place in the queue for a row. Its holder waits for the holder of the row.
  const rowHoldersOf = ({ object }: Lock): readonly Lock[] =>
    (granted.get(object) ?? []).flatMap(({ pid }) => {
      const request = requests.get(pid)
      return request?.kind === 'transactionid' ? holdersOf(request) : []
    })

  return pids.flatMap((waiter) => {
    const request = requests.get(waiter)
    if (request === undefined) return []
    const holders = request.kind === 'tuple' ? rowHoldersOf(request) : holdersOf(request)
    const blockers = holders.length > 0 ? holders.flatMap(nameOf) : queuedAhead(request)
    return [{ waiter, what: request.tables ?? describe(request.kind), blockers: [...new Set(blockers)] }]
  })
}

/** A prepared transaction of another program has no name here, because it waits for nothing. */
function nameOf({ pid, gid }: Lock): SessionWait['blockers'] {
  const name = pid ?? transactionOf(gid ?? '')
  return name === undefined ? [] : [name]
}

/**
 * A request that conflicts with no holder still waits behind an earlier request that does, such as one of ALTER TABLE.
 */
function queuedAhead({ ahead }: Lock): readonly number[] {
  return (ahead ?? []).filter((pid) => pid !== 0)
}

function describe(kind: string): string {
  if (kind === 'transactionid') return 'a row'
  return kind === 'advisory' ? 'an advisory lock' : `a lock of the type ${kind}`
}
