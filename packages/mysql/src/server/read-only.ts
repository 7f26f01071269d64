// Privileged users can bypass `read_only`. Their writes would be missing on the new primary after a switchover, so
// Verdict reads the settings itself.
import type { Reason } from '@verdict/protocol'
import { readOnlyReason } from '@verdict/sql'
import type { Connection } from '../connection/connection.ts'
import type { ServerKind } from './server-kind.ts'

export const databaseReadOnly: Reason = readOnlyReason(
  'read_only, super_read_only, innodb_read_only or transaction_read_only is ON',
)

/** The variable that makes the transactions of new sessions read-only. */
export function readOnlyDefault(kind: ServerKind): string {
  return kind === 'MySQL' ? 'transaction_read_only' : 'tx_read_only'
}

/**
 * SQL: whether the server accepts writes now. `super_read_only` implies `read_only`, which is a number or a word,
 * depending on the version.
 */
export function isWritable(kind: ServerKind): string {
  return `concat(@@read_only) in ('0', 'OFF') and @@innodb_read_only = 0 and @@global.${readOnlyDefault(kind)} = 0`
}

/** Returns the reason if the server is read-only. The session is then not reused. */
export async function findReadOnly(connection: Connection): Promise<Reason | undefined> {
  if ((await connection.query(`select 1 from dual where ${isWritable(connection.kind)} limit 1`)).length > 0)
    return undefined
  connection.foundReadOnly = true
  return databaseReadOnly
}
