import { type LockHolder, type Reason, reasonCodes } from '@verdict/protocol'

/** Errors of the simulated database, with PostgreSQL's codes. */
export const sqlStates = {
  notSupported: '0A000',
  uniqueViolation: '23505',
  checkViolation: '23514',
  readOnlyTransaction: '25006',
  failedTransaction: '25P02',
  serializationFailure: '40001',
  insufficientPrivilege: '42501',
  undefinedPrepared: '42704',
  tooManyPrepared: '53200',
  preparedBusy: '55000',
  lockNotAvailable: '55P03',
} as const

export type SqlState = (typeof sqlStates)[keyof typeof sqlStates]

/** The simulated database refused a statement. `code` is PostgreSQL's SQLSTATE. */
export class SimulatedSqlError extends Error {
  override readonly name = 'SimulatedSqlError'
  readonly code: SqlState
  /** The holders of the lock that the statement waited for. */
  readonly heldBy: readonly LockHolder[]

  constructor(code: SqlState, message: string, heldBy: readonly LockHolder[] = []) {
    super(message)
    this.code = code
    this.heldBy = heldBy
  }
}

/**
 * The connection to the simulated database broke because of an injected fault. It is unknown whether the last request
 * ran.
 */
export class ConnectionLostError extends Error {
  override readonly name = 'ConnectionLostError'
  readonly code = 'connection-lost'

  constructor() {
    super('The connection to the simulated database broke. It is unknown whether the last request ran.')
  }
}

export function isSqlState(error: unknown, code: SqlState): boolean {
  return error instanceof SimulatedSqlError && error.code === code
}

const retryable: ReadonlySet<SqlState> = new Set([
  sqlStates.lockNotAvailable,
  sqlStates.serializationFailure,
  sqlStates.tooManyPrepared,
])

const codes: Partial<Record<SqlState, string>> = {
  [sqlStates.lockNotAvailable]: reasonCodes.lockTimeout,
  [sqlStates.serializationFailure]: reasonCodes.notSerializable,
}

/** The reason of a database error. Undefined for any other error. */
export function explain(error: unknown): Reason | undefined {
  if (error instanceof ConnectionLostError) {
    return { code: reasonCodes.resourceRefused, message: error.message, retryable: true }
  }
  if (!(error instanceof SimulatedSqlError)) return undefined
  const { message, heldBy } = error
  const code = codes[error.code] ?? reasonCodes.resourceRefused
  return { code, message, retryable: retryable.has(error.code), ...(heldBy.length > 0 && { heldBy }) }
}

/**
 * As `explain`, for errors that only the database can have caused.
 * @throws any other error
 */
export function reasonOf(error: unknown): Reason {
  const reason = explain(error)
  if (!reason) throw error
  return reason
}
