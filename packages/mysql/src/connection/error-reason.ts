import { ResourceUnfitError } from '@verdict/participant'
import { errorsWithin, type Reason, reasonCodes, type TroubleCode } from '@verdict/protocol'
import { messageOf } from '@verdict/protocol/internal'
import {
  contextOf,
  findReason,
  isOfOtherDatabase,
  isStoreError,
  lockReason,
  missingTable,
  reason,
  ScarceConnectionsError,
} from '@verdict/sql'
import { databaseReadOnly } from '../server/read-only.ts'
import {
  errorNumber,
  errorNumbers,
  isOfReadOnlyDatabase,
  isQueryTimeout,
  isServerError,
  isTooManyConnections,
  missingTableOf,
  withoutInput,
} from './server-error.ts'

/** Errors after which a retry may succeed. They are caused by locks, by a lack of resources, or by an operator. */
const transientErrors: ReadonlySet<number> = new Set([
  errorNumbers.lockTimeout,
  errorNumbers.lockNotFree,
  errorNumbers.deadlock,
  errorNumbers.rolledBackByDeadlock,
  errorNumbers.rolledBackByTimeout,
  errorNumbers.changedSince,
  errorNumbers.interrupted,
  errorNumbers.queryTimeout,
  errorNumbers.unknownBranch,
  errorNumbers.diskFull,
  errorNumbers.shuttingDown,
])

/** Whether a retry may succeed. Other errors need an operator. */
export function isTransient(error: Error): boolean {
  if (error instanceof ResourceUnfitError) return false
  const number = errorNumber(error)
  return (
    number === undefined || transientErrors.has(number) || isTooManyConnections(error) || isOfReadOnlyDatabase(error)
  )
}

/** Causes that an operator can remove, by the number of the error. */
const troubles: ReadonlyMap<number, TroubleCode> = new Map([
  [errorNumbers.diskFull, 'disk-full'],
  [errorNumbers.noPrivilege, 'no-right'],
  [errorNumbers.accessDenied, 'no-right'],
  [errorNumbers.tableAccessDenied, 'no-right'],
  [errorNumbers.lockTimeout, 'held'],
  [errorNumbers.shuttingDown, 'unreachable'],
])

/** Why a branch does not end, if an operator can remove the cause. */
export function troubleCodeOf(error: unknown): TroubleCode | undefined {
  for (const one of errorsWithin(error)) {
    const number = errorNumber(one)
    if ((number === undefined && isStoreError(one)) || isTooManyConnections(one)) return 'unreachable'
    const found = number === undefined ? undefined : troubles.get(number)
    if (found !== undefined) return found
  }
  return undefined
}

/** The reason for an error of an operation, as far as it comes from the database or from the branch's session. */
export function explain(error: unknown, origin?: string): Reason | undefined {
  return findReason(error, (found) =>
    isStoreError(found) && !isOfOtherDatabase(found, origin) ? reasonOf(found) : undefined,
  )
}

/** Whether a library's error has copied the error number of `original`, without naming it as its cause. */
export function repeatsError(error: unknown, original: Error): boolean {
  if (typeof error !== 'object' || error === null) return false
  if (Object.values(error).includes(original)) return true // Sequelize keeps the driver's error as `parent`
  return Object.entries(error).some(([name, value]) => name === 'errno' && value === errorNumber(original))
}

/** Converts an error of the database into the reason that the client gets. Only `SIGNAL` adds values of rows. */
export function reasonOf(error: Error): Reason {
  if (error instanceof ResourceUnfitError) return reason(reasonCodes.resourceRefused, error.message, true)
  if (error instanceof ScarceConnectionsError) return reason(reasonCodes.overloaded, `${error.message}.`, true)
  if (isQueryTimeout(error)) {
    const text = `A statement has exceeded its option timeout${statementOf(error)}. It might still have succeeded, so the transaction was aborted.`
    return reason(reasonCodes.resourceRefused, text, true)
  }
  if (!isServerError(error)) {
    const text = `The connection to the database was lost, or could not be opened: ${messageOf(error)}.`
    return reason(reasonCodes.resourceRefused, text, true)
  }
  if (isOfReadOnlyDatabase(error)) return databaseReadOnly
  const table = missingTableOf(error)
  if (table !== undefined) return reason(reasonCodes.resourceRefused, missingTable(table), false)
  if (isTooManyConnections(error)) {
    const text = `The database accepts no more connections: ${withoutInput(error)}. Raise max_connections, or the limit of the user, or run fewer instances.`
    return reason(reasonCodes.overloaded, text, true)
  }
  switch (error.errno) {
    case errorNumbers.lockTimeout:
    case errorNumbers.lockNotFree:
    case errorNumbers.rolledBackByTimeout:
      return lockReason(reasonCodes.lockTimeout, `Timed out waiting for a lock${statementOf(error)}.`, error)
    case errorNumbers.deadlock:
    case errorNumbers.rolledBackByDeadlock:
      return lockReason(reasonCodes.deadlock, `Chosen as the victim of a deadlock${statementOf(error)}.`, error)
    case errorNumbers.changedSince:
      return reason(
        reasonCodes.notSerializable,
        `A row was changed since the transaction had begun to read${statementOf(error)}.`,
        true,
      )
    case errorNumbers.wrongState: {
      const text = `The database refused${statementOf(error)}: it would end the transaction of the branch, as COMMIT, LOCK TABLES and schema changes do. Run it outside of operations.`
      return reason(reasonCodes.resourceRefused, text, false)
    }
  }
  const text =
    `The database refused${statementOf(error)} (error ${error.errno}): ${withoutInput(error)}. ${contextOf(error)?.cause ?? ''}`.trimEnd()
  return reason(reasonCodes.resourceRefused, text, transientErrors.has(error.errno))
}

function statementOf(error: Error): string {
  const context = contextOf(error)
  return context === undefined ? '' : ` after ${context.afterMs} ms in «${context.statement}»`
}
