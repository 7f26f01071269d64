// While a SERIALIZABLE transaction is prepared, the server keeps the predicate locks of all that commit after it, in
// any database. They fill a table of fixed size, and later transactions then fail with "out of shared memory".
import type { Reason } from '@verdict/protocol'
import { reason, type SessionPools } from '@verdict/sql'
import { transactionOf } from '../branch/gid.ts'
import type { Connection } from '../connection/connection.ts'
import { outOfResource } from '../connection/error-reason.ts'
import { anchorPrefix } from '../serializable/statements.ts'
import type { Query } from './server-settings.ts'

/** Enough for tens of thousands of small transactions. The default of 64 lasts for a few thousand. */
const advisedPredicateLocks = 1024

/** The advice of `verdict doctor`. It is no finding, because the server may never run a serializable transaction. */
export async function adviseOnPredicateLocks(query: Query): Promise<readonly string[]> {
  const low = await query(
    `select where current_setting('max_pred_locks_per_transaction')::int < ${advisedPredicateLocks}`,
  )
  return low.map(
    () =>
      `If you use serializable transactions, run ALTER SYSTEM SET max_pred_locks_per_transaction = ${advisedPredicateLocks}, and restart PostgreSQL. Otherwise a branch in doubt can soon make SERIALIZABLE transactions of the whole server run out of shared memory.`,
  )
}

const selectOldest = `select gid, database, floor(extract(epoch from clock_timestamp() - prepared))::int as seconds
  from pg_prepared_xacts order by prepared limit 1`

const introduction = 'Prepared transactions hold shared memory until they end. The oldest is'

const anchorAdvice = 'A branch may still need that anchor, so follow docs/operate/runbooks/in-doubt.md#an-old-anchor.'

/** Names the server's oldest prepared transaction in errors about a lack of shared memory. */
export class OldestPrepared {
  readonly #sessions: SessionPools<Connection>
  /** Many transactions fail at once, so they share one query. */
  #reading: Promise<readonly string[]> | undefined

  constructor(sessions: SessionPools<Connection>) {
    this.#sessions = sessions
  }

  /** Returns the text unchanged if nothing is prepared, or if the server does not reply soon. */
  async appendTo(text: string): Promise<string> {
    this.#reading ??= this.#sessions.explain(describeOldest).finally(() => {
      this.#reading = undefined
    })
    return [text, ...(await this.#reading)].join(' ').trim()
  }

  /** Returns other reasons unchanged. */
  async explain(why: Reason): Promise<Reason> {
    if (!why.message.startsWith(outOfResource) || why.message.includes(introduction)) return why
    return reason(why.code, await this.appendTo(why.message), why.retryable)
  }
}

async function describeOldest(connection: Connection): Promise<readonly string[]> {
  const { rows } = await connection.query<{ gid: string; database: string; seconds: number }>({ text: selectOldest })
  // The full name of a branch includes its token, which other clients must not learn.
  return rows.map(({ gid, database, seconds }) => {
    const advice = gid.startsWith(anchorPrefix) ? ` ${anchorAdvice}` : ''
    return `${introduction} ${transactionOf(gid) ?? gid} in the database ${database}, prepared ${seconds} s ago.${advice}`
  })
}
