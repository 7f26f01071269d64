// MySQL shows its lock waits in performance_schema, which has no cache. A blocking lock does not identify its branch,
// though. The lock on an inserted row is listed under the first session that waited for it, and the session of a
// prepared branch may work for another branch by now.
import type { TransactionId } from '@verdict/protocol'
import { BoundedMap } from '@verdict/runtime/internal'
import { isId, type SessionWait } from '@verdict/sql'
import type { Connection } from '../connection/connection.ts'

/** A lock that is only requested ranks after those that are held. */
const selectWaits = `
  select processlist_id as waiter, concat('a row of ', object_schema, '.', object_name) as what, holder
  from (
    select requesting_thread_id as thread, requesting_engine_lock_id as wanted, blocking_engine_transaction_id as holder, rank() over (
      partition by requesting_engine_lock_id order by blocking_engine_lock_id in (select requesting_engine_lock_id from performance_schema.data_lock_waits)
    ) as nearness from performance_schema.data_lock_waits
  ) waits
  straight_join performance_schema.threads on threads.thread_id = thread
  straight_join performance_schema.data_locks on engine_lock_id = wanted and engine = 'INNODB'
  where nearness = 1 and processlist_id in (?)`

/** A transaction takes its table locks in its own session. */
const selectSession = `
  select processlist_id as session from performance_schema.data_locks straight_join performance_schema.threads using (thread_id)
  where engine_transaction_id = ? and lock_type = 'TABLE' limit 1`

const selectJournalLocks = `
  select engine_transaction_id as holder, if(index_name = 'xa' and lock_mode = 'X,REC_NOT_GAP' and lock_status = 'GRANTED', lock_data, null) as entry
  from performance_schema.data_locks where object_schema = database() and object_name = 'verdict_branch'`

/** A transaction that has not written has a temporary id above this one, which later transactions use again. */
const maxLastingId = 2 ** 48

const maxSessions = 1_000 // more holders than block the branches of an instance at one time

/** Reads the lock waits of a MySQL server. */
export class MysqlWaits {
  /** The session of each holder is looked up once, because the server may go through all locks of that holder. */
  readonly #sessions = new BoundedMap<string, number>(maxSessions)

  async read(connection: Connection, sessions: readonly number[]): Promise<readonly SessionWait[]> {
    // This comes first, so that a holder that is not among them was still in its session when the read began.
    let voters = await readVoters(connection)
    const waits = await connection.query<{ waiter: number; what: string; holder: number }>(selectWaits, [
      sessions.map(String),
    ])
    const holders = new Set(waits.map(({ holder }) => holder))
    if ([...holders].some((holder) => voters.get(holder) === null)) {
      await revealJournalLocks(connection)
      voters = new Map([...voters, ...(await readVoters(connection))])
    }
    const names = new Map<number, number | TransactionId | null>()
    for (const holder of holders)
      names.set(holder, voters.has(holder) ? (voters.get(holder) ?? null) : await this.#sessionOf(connection, holder))
    return [...Map.groupBy(waits, ({ waiter }) => waiter)].map(([waiter, rows]) => ({
      waiter,
      what: rows[0]?.what ?? '',
      blockers: [...new Set(rows.flatMap(({ holder }) => names.get(holder) ?? []))],
    }))
  }

  async #sessionOf(connection: Connection, holder: number): Promise<number | null> {
    const key = `${connection.history} ${holder}`
    const known = this.#sessions.get(key)
    if (known !== undefined) return known
    const [found] = await connection.query<{ session: number | null }>(selectSession, [holder])
    const session = found?.session ?? null
    if (session !== null && holder < maxLastingId) this.#sessions.set(key, session)
    return session
  }
}

/**
 * The InnoDB transactions that have written to the journal, as every prepared branch has. Each has the id in its row,
 * or null if that lock is not listed.
 */
async function readVoters(connection: Connection): Promise<ReadonlyMap<number, TransactionId | null>> {
  const voters = new Map<number, TransactionId | null>()
  for (const { holder, entry } of await connection.query<{ holder: number; entry: string | null }>(
    selectJournalLocks,
  )) {
    const [, id = ''] = entry?.split(', ') ?? [] // 'name of the XA transaction', 'id', 'participant'
    const bare = id.slice(1, -1)
    voters.set(holder, isId(bare) ? bare : (voters.get(holder) ?? null))
  }
  return voters
}

/**
 * InnoDB lists the lock on an inserted row only after another session has asked for that row. This asks for the rows of
 * all prepared branches, without waiting.
 */
async function revealJournalLocks(connection: Connection): Promise<void> {
  const prepared = await connection.query<{ data: string | Buffer }>('xa recover')
  const names = prepared.map(({ data }) => String(data)).filter((xa) => /^verdict_[\w-]+$/.test(xa))
  if (names.length > 0)
    await connection.query('select 1 from verdict_branch force index (xa) where xa in (?) for share skip locked', [
      names,
    ])
}
