// The statements on the table of idempotency keys. All but the insert run on sessions of phase two, which are at READ
// COMMITTED and therefore lock no gaps.
import { type KeyClaim, type NewKey, ResourceRefusal } from '@verdict/participant'
import { keyTaken } from '@verdict/participant/internal'
import { type ParticipantName, type Payload, type Reason, reasonCodes, type TransactionId } from '@verdict/protocol'
import { attempt, droppedTables, reason, warnOfLoss } from '@verdict/sql'
import type { Connection } from '../connection/connection.ts'
import { isTransient, reasonOf } from '../connection/error-reason.ts'
import { errorNumber, errorNumbers } from '../connection/server-error.ts'
import { flush, seeUncommitted } from '../journal/row-lookup.ts'
import { createKeyTable, keyExpiryIndex, keyTable } from '../journal/schema.ts'
import { now } from '../outbox/time.ts'
import { findReadOnly } from '../server/read-only.ts'
import { operations } from '../tracing.ts'
import { isTableMarked } from './table-mark.ts'

/** Undefined if no transaction has written the key. */
export type FoundKey = Exclude<KeyClaim, { readonly kind: 'claimed' }> | undefined

interface KeyRow {
  readonly id: TransactionId
  readonly fingerprint: string
  readonly value: Buffer
}

/** The errors of a statement that has met a row or a lock of another transaction. */
const conflicts: ReadonlySet<number | undefined> = new Set([
  errorNumbers.duplicateKey,
  errorNumbers.lockTimeout,
  errorNumbers.lockNotFree,
  errorNumbers.changedSince,
  errorNumbers.deadlock,
])

/** A user without rights does not learn whether the table exists. */
const unusableTable: ReadonlySet<number | undefined> = new Set([
  errorNumbers.unknownTable,
  errorNumbers.tableAccessDenied,
])

/**
 * Looks a key up, and creates the table if it is missing.
 * @throws ResourceRefusal if the user cannot create or read the table
 */
export async function findKey(connection: Connection, hash: string): Promise<FoundKey> {
  try {
    return await readKey(connection, hash)
  } catch (error) {
    if (!unusableTable.has(errorNumber(error))) throw error
  }
  if (await wasDropped(connection, hash)) warnOfLoss(droppedTables([keyTable]))
  // A failure does not matter if another instance has created the table meanwhile.
  const failure = await createTable(connection)
  const found = await attempt(readKey(connection, hash))
  if (!(found instanceof Error)) return found
  const cause = failure ?? found
  throw new ResourceRefusal(isTransient(cause) ? reasonOf(cause) : needsSchema(connection, cause), { cause })
}

/** Reads the table again after the mark, because another instance may just have created both for the first time. */
async function wasDropped(connection: Connection, hash: string): Promise<boolean> {
  if ((await attempt(isTableMarked(connection))) !== true) return false
  return errorNumber(await attempt(readKey(connection, hash))) === errorNumbers.unknownTable
}

/** The read asks for a lock, because only that reveals the row of a prepared branch (rule K2). */
async function readKey(connection: Connection, hash: string): Promise<FoundKey> {
  const columns = `id, fingerprint, value from ${keyTable} where hash = unhex(?)`
  // MariaDB's NOWAIT would also fail while another instance creates the table.
  const text =
    connection.kind === 'MySQL'
      ? `select /*+ set_var(lock_wait_timeout = 1) */ ${columns} for share nowait`
      : `set statement lock_wait_timeout = 1, innodb_lock_wait_timeout = 0 for select ${columns} lock in share mode`
  const rows = await attempt(connection.query<KeyRow>(text, [hash], operations.selectKey))
  if (rows instanceof Error) {
    if (conflicts.has(errorNumber(rows))) return { kind: 'busy' }
    throw rows
  }
  const [row] = rows
  if (row === undefined) return undefined
  await flush(connection) // a replay reports a commit, which a crash or a failover must not undo (rule R13)
  return { kind: 'stored', id: row.id, fingerprint: row.fingerprint, value: new Uint8Array(row.value) as Payload }
}

/** Returns the server's error. The timeout is short in case a prepared branch already uses the table. */
async function createTable(connection: Connection): Promise<Error | undefined> {
  const readOnly = await findReadOnly(connection)
  if (readOnly !== undefined) throw new ResourceRefusal(readOnly)
  await connection.query('set @verdict_timeout = @@lock_wait_timeout, lock_wait_timeout = 1')
  const created = await attempt(connection.query(createKeyTable))
  await connection.query('set lock_wait_timeout = @verdict_timeout')
  return created instanceof Error ? created : undefined
}

function needsSchema({ user }: Connection, cause: Error): Reason {
  const text = `Idempotency keys need the table ${keyTable}, but the user ${user} cannot create or use it. Run the SQL that \`verdict mysql schema --user ${user}\` prints. ${reasonOf(cause).message}`
  return reason(reasonCodes.resourceRefused, text, false)
}

/** Whether any transaction has written the key, even one that has not committed. */
export async function isKeyWritten(connection: Connection, hash: string): Promise<boolean> {
  const select =
    connection.kind === 'MySQL'
      ? 'select /*+ set_var(lock_wait_timeout = 1) */'
      : 'set statement lock_wait_timeout = 1 for select'
  await connection.query(seeUncommitted)
  const rows = await attempt(connection.query(`${select} 1 from ${keyTable} where hash = unhex(?)`, [hash]))
  if (!(rows instanceof Error)) return rows.length > 0
  connection.destroy() // or its next statement might see uncommitted rows
  return false
}

/**
 * Writes a key in the transaction of its branch (rule K1). Returns why the branch must be refused, if that fails.
 * A lock on a gap or on the table does not mean that the key is taken, after which the client would begin again.
 */
export async function insertKey(
  connection: Connection,
  id: TransactionId,
  key: NewKey,
  isWritten: (hash: string) => Promise<boolean>,
): Promise<Reason | undefined> {
  const text = `insert into ${connection.database}.${keyTable} (hash, id, fingerprint, value, expires_at)
    values (unhex(?), ?, ?, ?, ${now} + interval ? microsecond)`
  const values = [key.hash, id, key.fingerprint, Buffer.from(key.value), key.keepMs * 1_000]
  const inserted = await attempt(connection.query(text, values, operations.insertKey))
  if (!(inserted instanceof Error)) return undefined
  const code = errorNumber(inserted)
  if (code === errorNumbers.duplicateKey || (conflicts.has(code) && (await isWritten(key.hash)))) return keyTaken
  return unusableTable.has(code) ? needsSchema(connection, inserted) : reasonOf(inserted)
}

/**
 * Deletes the expired keys of all services in the database (rule K7). The search takes no locks, because it would also
 * lock the first key that has not expired.
 */
export async function deleteExpiredKeys(connection: Connection, _: ParticipantName, limit: number): Promise<number> {
  const hashesOf = async (rows: string, values: readonly (Buffer | number)[]): Promise<readonly Buffer[]> =>
    (await connection.query<{ hash: Buffer }>(`select hash from ${rows}`, values)).map(({ hash }) => hash)
  const isExpired = `expires_at <= ${now}`
  const oldest = `${keyTable} force index (${keyExpiryIndex}) where ${isExpired} order by expires_at limit ?`
  const expired = await hashesOf(oldest, [limit]).catch((error: unknown) => {
    if (errorNumber(error) !== errorNumbers.unknownTable) throw error
    return []
  })
  if (expired.length === 0) return 0
  return await connection.transaction(async () => {
    // A key may have been deleted and stored again since the search.
    const locked = await hashesOf(`${rowsByHash(expired)} where ${isExpired} for update skip locked`, expired)
    return locked.length === 0 ? 0 : await connection.change(`delete ${keyTable} from ${rowsByHash(locked)}`, locked)
  })
}

/** Like `rowsByKey`, this keeps the server from searching the whole table. */
function rowsByHash(hashes: readonly Buffer[]): string {
  const given = hashes.map(() => 'select ? as wanted').join(' union all ')
  return `(${given}) given straight_join ${keyTable} force index (primary) on hash = wanted`
}

/** Returns the transactions that have a key. The table has no index for this. */
export async function findKeysOf(
  connection: Connection,
  ids: readonly TransactionId[],
): Promise<readonly TransactionId[]> {
  const rows = await attempt(
    connection.query<{ id: TransactionId }>(`select id from ${keyTable} where id in (?)`, [ids]),
  )
  if (!(rows instanceof Error)) return rows.map(({ id }) => id)
  // A service that may not use the table has stored no key.
  if (errorNumber(rows) === errorNumbers.unknownTable || errorNumber(rows) === errorNumbers.tableAccessDenied) return []
  throw rows
}
