import {
  currentContext,
  hasAmbientDatabase,
  isLate,
  surviveRejectionsOf,
  type TransactionScope,
  type UnitOfWork,
} from '@verdict/context'
import type { TransactionId } from '@verdict/protocol'
import { OperationRun } from './operation-run.ts'

interface Work {
  /** The name of the work in error messages. */
  readonly what: string
  readonly id: TransactionId
  readonly unit: UnitOfWork
  /** Whether the work has returned, its outcome is still to come, and its queries have to wait for it. */
  readonly isLate: boolean
  /** The resource that an operation works on. */
  readonly resource: object | undefined
  /** Whether the work is still running, and belongs to a snapshot. */
  readonly isInSnapshot: boolean
  /**
   * Makes the work fail, even if its code catches the error. An unhandled rejection of that error does not end the
   * process.
   */
  refuse(message: string): void
}

export interface OperationWork extends Work {
  readonly operation: OperationRun
  readonly transaction?: never
}

export interface CallbackWork extends Work {
  readonly operation?: never
  readonly transaction: TransactionScope
}

/** The part of a transaction to which the running code belongs: an operation, or the transaction callback. */
export type SurroundingWork = OperationWork | CallbackWork

/**
 * Returns the operation or transaction callback that is running, or that has started the running code. Returns
 * undefined outside a transaction, and after the end of a branch that has only read.
 */
export function surroundingWork(): SurroundingWork | undefined {
  const current = currentContext()
  const { kind, phase, operation, transaction } = current
  if (kind === 'none' || phase === 'detached') return undefined
  if (kind !== 'callback' && operation instanceof OperationRun) {
    const unit = kind === 'local' ? transaction.unit : operation.unit
    return {
      what: `${operation.participant}.${operation.operation}`,
      id: operation.id,
      unit,
      isLate: isLate('query', current),
      operation,
      resource: operation.target?.resource,
      isInSnapshot: operation.isInSnapshot && !operation.isClosed,
      refuse(message) {
        operation.stray(message)
        surviveRejectionsOf(operation)
      },
    }
  }
  if (transaction === undefined) return undefined
  return {
    what: 'The transaction callback',
    id: transaction.transactionId,
    unit: transaction.unit,
    isLate: isLate('query', current),
    transaction,
    resource: undefined,
    isInSnapshot: transaction.isSnapshot === true && !transaction.isSealed,
    refuse(message) {
      transaction.refuse(message)
      surviveRejectionsOf(transaction)
    },
  }
}

/**
 * Returns the surrounding work if it belongs to a transaction other than `id`. Returns undefined where a shared queue
 * may be running other work in this context: after an operation has returned, and in transaction callbacks of a process
 * without an ambient database.
 */
export function workOfAnother(id: TransactionId): SurroundingWork | undefined {
  const work = surroundingWork()
  if (work === undefined || work.id === id) return undefined
  const mayBeQueue = work.operation ? work.operation.hasReturned : !hasAmbientDatabase()
  return mayBeQueue ? undefined : work
}

/**
 * Returns the operation on whose behalf the running code sends statements: the running operation, or the one that keeps
 * the branch of the transaction callback open. It is also returned after the transaction has ended, so that a session
 * that the code still holds rejects the statement.
 */
export function requestingOperation(): OperationRun | undefined {
  const { operation, transaction } = currentContext()
  if (operation !== undefined) return operation instanceof OperationRun ? operation : undefined
  const own = transaction?.ownOperation
  return own instanceof OperationRun ? own : undefined
}
