import type { TransactionId } from '@verdict/protocol'
import { currentContext, hasAmbientDatabase, type TransactionScope } from '@verdict/protocol/internal'
import { OperationRun } from './operation-run.ts'
import { surviveRejectionsOf } from './unhandled-rejections.ts'

interface Work {
  /** Names it for people. */
  readonly what: string
  readonly id: TransactionId
  /** The resource that an operation works on. */
  readonly resource: object | undefined
  /** Makes it fail, whatever its code does with the error that it gets. The process goes on even if nothing awaits that. */
  refuse(message: string): void
}

export interface OperationWork extends Work {
  readonly operation: OperationRun
  readonly transaction?: never
}

export interface FunctionWork extends Work {
  readonly operation?: never
  readonly transaction: TransactionScope
}

/** The part of a transaction to which the running code belongs: an operation, or the function of the transaction. */
export type SurroundingWork = OperationWork | FunctionWork

/**
 * The operation, or the function of a transaction, whose code is running, or has left the running code behind. Undefined outside of transactions, and after
 * the end of a branch that has only read.
 */
export function surroundingWork(): SurroundingWork | undefined {
  const { kind, phase, operation, transaction } = currentContext()
  if (kind === 'none' || phase === 'detached') return undefined
  if (kind !== 'callback' && operation instanceof OperationRun) {
    return {
      what: `${operation.participant}.${operation.operation}`,
      id: operation.id,
      operation,
      resource: operation.target?.resource,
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
    transaction,
    resource: undefined,
    refuse(message) {
      transaction.refuse(message)
      surviveRejectionsOf(transaction)
    },
  }
}

/**
 * The surrounding work, if it belongs to another transaction than `id`. Undefined where the code may be that of a shared queue, which runs the work of
 * others in this context: after an operation has returned, and in functions of a process whose databases do not take part by themselves.
 */
export function workOfAnother(id: TransactionId): SurroundingWork | undefined {
  const work = surroundingWork()
  if (work === undefined || work.id === id) return undefined
  const mayBeQueue = work.operation ? work.operation.hasReturned : !hasAmbientDatabase()
  return mayBeQueue ? undefined : work
}

/**
 * The operation in whose name the running code sends statements: its own, or the one that keeps the branch of the transaction callback open. It is
 * returned after the end of the transaction, too, so that a session that the code has kept rejects the statement.
 */
export function askingOperation(): OperationRun | undefined {
  const { operation, transaction } = currentContext()
  if (operation !== undefined) return operation instanceof OperationRun ? operation : undefined
  const own = transaction?.ownOperation
  if (!(own instanceof OperationRun)) return undefined
  own.isOfFunction = true
  return own
}
