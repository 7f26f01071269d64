import { type LockHolder, maxLockHolders } from '@verdict/protocol'
import { type LockInspector, nameSession, type SessionOwners, type SessionPools } from '@verdict/sql'
import type { Connection } from '../connection/connection.ts'
import { errorNumber, errorNumbers } from '../connection/server-error.ts'
import type { BlockedSession } from '../deadlocks/mariadb-waits.ts'
import type { ServerWaits } from '../deadlocks/server-waits.ts'

// Listing locks needs privileges that a service may lack: PROCESS, and in MySQL SELECT on `data_locks` and
// `data_lock_waits` of performance_schema. Without them, or if performance_schema is off, an error names no holder.

// This query is for MySQL. The session is taken from the transaction, where it is 0 for a prepared one. The list of
// locks has the session that took the lock, which may work for another branch by now.
const selectHolders = `
  select concat(held.object_schema, '.', held.object_name) as \`table\`, held.lock_mode as mode, holder.trx_mysql_thread_id as session, process.user, process.host
  from information_schema.innodb_trx waiter
  join performance_schema.data_lock_waits wait on wait.requesting_engine_transaction_id = waiter.trx_id
  join performance_schema.data_locks held on held.engine_lock_id = wait.blocking_engine_lock_id
  join information_schema.innodb_trx holder on holder.trx_id = wait.blocking_engine_transaction_id
  left join information_schema.processlist process on process.id = holder.trx_mysql_thread_id
  where waiter.trx_mysql_thread_id = ? limit ?`

type FoundHolder = Omit<BlockedSession, 'waiter'>
type FoundSession = Omit<FoundHolder, 'table' | 'mode'>

/** Inspects the locks that the session of a branch waits for. */
export function lockInspector(
  { id, kind }: Connection,
  owners: SessionOwners,
  explain: SessionPools<Connection>['explain'],
  waits: ServerWaits,
): LockInspector {
  return {
    async holdersNow() {
      const found =
        kind === 'MySQL'
          ? await explain((lookupSession) => lookupSession.query<FoundHolder>(selectHolders, [id, maxLockHolders]))
          : (await waits.atNextTick().catch(() => [])).filter(({ waiter }) => waiter === id)
      return found.slice(0, maxLockHolders).map(({ table, mode, ...holder }) => describe(table, mode, holder, owners))
    },
    async holdersBehind(error, last) {
      const number = errorNumber(error)
      if (number === errorNumbers.lockTimeout) return last
      return number === errorNumbers.deadlock
        ? explain((lookupSession) => holdersInDeadlock(lookupSession, id, owners))
        : []
    },
  }
}

function describe(what: string, mode: string, holder: FoundSession, owners: SessionOwners): LockHolder {
  const lock = { what: `a row of ${what}`, mode: mode.replace(/,.*/, '') }
  const { session, user, host } = holder
  if (session === 0) return { ...lock, other: 'a prepared transaction' }
  const application = user === null ? null : `${user}@${host}`
  return {
    ...lock,
    ...nameSession(session, { application, marked: null, role: null, address: null }, owners, undefined),
  }
}

/**
 * The session that blocked the victim of the last deadlock. InnoDB describes two transactions of it, with their
 * sessions and the locks that they wait for.
 */
async function holdersInDeadlock(
  lookupSession: Connection,
  victim: number,
  owners: SessionOwners,
): Promise<readonly LockHolder[]> {
  const [status] = await lookupSession.query<{ Status: string }>('show engine innodb status')
  const [, report = ''] = /^LATEST DETECTED DEADLOCK$([\s\S]*?)^TRANSACTIONS$/m.exec(status?.Status ?? '') ?? []
  const parts = report.split(/^\*\*\* \(\d+\) TRANSACTION:$/m).slice(1)
  const transactions = parts.map((text) => ({
    session: Number(/^\w+ thread id (\d+)/m.exec(text)?.[1]),
    waitsFor: /^\*\*\*.* WAITING FOR THIS LOCK.*\n.* of table (\S+) .*lock_?mode (\w+)/im.exec(text),
  }))
  const [, table = '', mode = ''] = transactions.find(({ session }) => session === victim)?.waitsFor ?? []
  const others = table === '' ? [] : transactions.filter(({ session }) => session !== victim)
  if (others.length === 0) return []
  const sessions = await lookupSession.query<FoundSession>(
    'select id as session, user, host from information_schema.processlist where id in (?)',
    [others.map(({ session }) => String(session))],
  )
  return others.map(({ session }) => {
    const found = sessions.find((one) => one.session === session) ?? { session, user: null, host: null }
    return describe(table.replaceAll('`', ''), mode, found, owners)
  })
}
