// The table `verdict.idempotency_key` has one row for each key whose transaction has committed. The rules are in
// packages/client/src/keys/DESIGN.md.

import type { NewKey } from '@verdict/participant'
import type { TransactionId } from '@verdict/protocol'
import type { Connection } from '../connection/connection.ts'
import { sqlStates } from '../connection/error-reason.ts'
import { isServerError, sqlState } from '../connection/server-error.ts'

/** Creates the table unless it exists. CREATE INDEX IF NOT EXISTS would wait for prepared branches that have keys. */
export const createKeyTable = `do $body$ begin if to_regclass('verdict.idempotency_key') is null then
  create table verdict.idempotency_key (
    expires_at timestamptz not null,
    hash bytea primary key,
    fingerprint bytea not null,
    id text collate "C" not null,
    value bytea not null
  );
  create index idempotency_key_expiry on verdict.idempotency_key (expires_at);
  comment on table verdict.idempotency_key is 'Idempotency keys of committed transactions. Kept by Verdict; a deleted row lets a repeated request run twice.';
end if; end $body$`

/** SQL: the number of a key's advisory lock. If two keys have the same number, one only waits for the other. */
export function lockOf(hash: string): string {
  return `hashtextextended(${hash}::text, 0)`
}

/**
 * SQL that writes a key after the journal row `branch`, whose id and lock timeouts it uses (see `insertRow`). It also
 * moves the claim from the session to the transaction, which keeps it while it is prepared, even across a restart.
 * PREPARE fails if both hold the lock.
 * @param first the number of the first value of `valuesOfKey`
 */
export function keyInsertion(first: number): string {
  const [hash = '', fingerprint, value, keepMs, hasClaim] = Array.from({ length: 5 }, (_, n) => `$${first + n}`)
  return `insert into verdict.idempotency_key (hash, fingerprint, id, value, expires_at)
    select decode(${hash}::text, 'hex'), decode(${fingerprint}::text, 'hex'), $2::text, ${value}::bytea,
      clock_timestamp() + ${keepMs}::float8 * interval '1 millisecond'
    from branch where set_config('lock_timeout', $7, true) is not null
    returning set_config('lock_timeout', $9, true),
      case when not pg_try_advisory_xact_lock(${lockOf(hash)}) then false
        when ${hasClaim}::boolean then pg_advisory_unlock(${lockOf(hash)}) end`
}

export function valuesOfKey({ hash, fingerprint, value, keepMs }: NewKey, hasClaim: boolean): readonly unknown[] {
  return [hash, fingerprint, Buffer.from(value), keepMs, hasClaim]
}

/** Whether the insert has found a row of its key, or has waited in vain for one that is not committed yet (rule K1). */
export function isKeyTaken(error: Error): boolean {
  if (!isServerError(error)) return false
  if (error.code === sqlStates.uniqueViolation) return error.table === 'idempotency_key'
  return error.code === sqlStates.lockNotAvailable && /\bidempotency_key_pkey\b/.test(error.where ?? '')
}

const deleteExpired = `delete from verdict.idempotency_key where ctid = any(array(
  select ctid from verdict.idempotency_key where expires_at <= now()
  order by expires_at limit $1 for update skip locked))`

/** Deletes expired keys of all services in the database (rule K7). A table that is missing or locked is skipped. */
export async function deleteExpiredKeys(connection: Connection, limit: number): Promise<number> {
  try {
    return (await connection.query({ text: deleteExpired, values: [limit] })).rowCount ?? 0
  } catch (error) {
    if (sqlState(error) === sqlStates.undefinedTable || sqlState(error) === sqlStates.lockNotAvailable) return 0
    throw error
  }
}

/** Returns the transactions that have a key. The table has no index for this. */
export async function findKeysOf(
  connection: Connection,
  ids: readonly TransactionId[],
): Promise<readonly TransactionId[]> {
  try {
    const text = 'select id from verdict.idempotency_key where id = any ($1)'
    return (await connection.query<{ id: TransactionId }>({ text, values: [ids] })).rows.map(({ id }) => id)
  } catch (error) {
    // A service that may not use the table has stored no key.
    if (sqlState(error) === sqlStates.undefinedTable || sqlState(error) === sqlStates.insufficientPrivilege) return []
    throw error
  }
}
