import type { QueryError } from 'mysql2'

/** The error numbers that Verdict treats specially (MySQL's error message reference). */
export const errorNumbers = {
  duplicateKey: 1062,
  tooManyConnections: 1040,
  tooManyOfUser: 1203,
  /** The account has reached its own limit on connections, or an hourly quota. The message names which. */
  accountLimit: 1226,
  unknownSession: 1094,
  lockTimeout: 1205,
  lockNotFree: 3572,
  deadlock: 1213,
  /** The error of a branch's later statements after a deadlock. */
  rolledBackByDeadlock: 1614,
  /** The error of a branch's later statements after a lock timeout, with `innodb_rollback_on_timeout`. */
  rolledBackByTimeout: 1613,
  /**
   * MariaDB: a row is newer than the read view (`innodb_snapshot_isolation`). The transaction is gone, as after a
   * deadlock.
   */
  changedSince: 1020,
  interrupted: 1317,
  queryTimeout: 3024,
  /** No prepared transaction has this name: it has ended, is being ended, or never existed. */
  unknownBranch: 1397,
  /** The statement is not allowed in this state of the XA transaction, for example COMMIT or DDL while it is open. */
  wrongState: 1399,
  noPrivilege: 1401,
  accessDenied: 1045,
  databaseDenied: 1044,
  unknownDatabase: 1049,
  encryptionRequired: 3159,
  tableAccessDenied: 1142,
  globalAccessDenied: 1227,
  unknownTable: 1146,
  unknownIndex: 1176,
  unknownPartition: 1735,
  /** The table was created, truncated or rebuilt after the transaction took its read view. */
  newerTable: 1412,
  globalVariable: 1229,
  readOnlyVariable: 1238,
  /** SET TRANSACTION was sent inside a transaction. */
  transactionInProgress: 1568,
  /** An option of the server forbids the statement. The message names the option. */
  forbiddenByOption: 1290,
  readOnlyTransaction: 1792,
  readOnlyMode: 1836,
  diskFull: 1021,
  shuttingDown: 1053,
} as const

/** An error that the server has sent. Others are of the driver, or of the connection. */
export interface ServerError extends QueryError {
  readonly errno: number
  readonly sqlState: string
}

export function isServerError(error: unknown): error is ServerError {
  return error instanceof Error && 'errno' in error && 'sqlState' in error && typeof error.sqlState === 'string'
}

/** The number of an error from the server. Undefined for any other error, as for a lost connection. */
export function errorNumber(error: unknown): number | undefined {
  return isServerError(error) ? error.errno : undefined
}

/** Whether a connection was refused because the server or the account has too many open ones. */
export function isTooManyConnections(error: unknown): boolean {
  if (!isServerError(error)) return false
  if (error.errno === errorNumbers.accountLimit) return error.message.includes('max_user_connections')
  return error.errno === errorNumbers.tooManyConnections || error.errno === errorNumbers.tooManyOfUser
}

const ofReadOnlyDatabase = new WeakSet<Error>()

/**
 * Finds out whether a statement has failed because the database is read-only, and remembers that for
 * `isOfReadOnlyDatabase`.
 * @param isDeclaredReadOnly whether the transaction was meant to be read-only, so that a write in it is the caller's
 *   mistake
 */
export function noteIfReadOnly(error: unknown, isDeclaredReadOnly: boolean): boolean {
  if (!isServerError(error)) return false
  const { errno, message } = error
  const isReadOnly =
    errno === errorNumbers.readOnlyMode ||
    (errno === errorNumbers.forbiddenByOption && /read.only/.test(message)) ||
    (errno === errorNumbers.readOnlyTransaction && !isDeclaredReadOnly)
  if (isReadOnly) ofReadOnlyDatabase.add(error)
  return isReadOnly
}

export function isOfReadOnlyDatabase(error: unknown): boolean {
  return error instanceof Error && ofReadOnlyDatabase.has(error)
}

/** Whether the driver has given up a statement because of its option `timeout`. */
export function isQueryTimeout(error: unknown): boolean {
  return error instanceof Error && 'code' in error && error.code === 'PROTOCOL_SEQUENCE_TIMEOUT'
}

/** The name of the table, if the error reports that one of Verdict's does not exist. */
export function missingTableOf(error: unknown): string | undefined {
  if (!isServerError(error) || error.errno !== errorNumbers.unknownTable) return undefined
  return /\.(verdict_(?:branch|floor|store|call|schedule))\b/.exec(error.message)?.[1]
}

/**
 * Errors whose messages name only tables, columns and constraints. Any other message may quote values or a part of the
 * statement.
 */
const withoutValues: ReadonlySet<number> = new Set([
  1020, 1044, 1045, 1048, 1054, 1142, 1146, 1153, 1205, 1213, 1216, 1217, 1226, 1264, 1364, 1397, 1399, 1406, 1451,
  1452, 1613, 1614, 1792, 3572, 3819,
])

/** The server's message without the values and the part of the statement that it quotes, which may be secret. */
export function withoutInput({ errno, message }: ServerError): string {
  if (withoutValues.has(errno)) return message
  const [, key] = errno === errorNumbers.duplicateKey ? (/ for key ('[^']*')$/.exec(message) ?? []) : []
  if (key !== undefined) return `Duplicate entry for key ${key}`
  return message.replace(/['"][\s\S]*['"]/, '…')
}

/** MySQL's and MariaDB's errors for LOAD DATA LOCAL that the client or the server does not allow. */
const localFilesDisabled: ReadonlySet<number | undefined> = new Set([1148, 3948, 4166])

const syntaxError = 1064

/** Explains an error that comes from an option which Verdict overrides, whatever the service's pool sets. */
export function causeOf(error: Error, text: string): string | undefined {
  if (localFilesDisabled.has(errorNumber(error)))
    return 'Verdict turns LOAD DATA LOCAL off on its connections, whatever the pool and the server allow. Insert the rows in batches.'
  if (errorNumber(error) === syntaxError && /;\s*\S/.test(text))
    return 'If the text has several statements, send them one by one. Verdict turns multipleStatements off on its connections.'
  return undefined
}
