import { AsyncLocalStorage } from 'node:async_hooks'
import { kindOf } from '../model/describe-value.ts'
import type { TransactionId } from '../model/id.ts'
import type { LocalParticipant } from '../model/participant-contract.ts'
import type { CommitCallbacks } from './commit-callbacks.ts'
import { outsideDatabaseTransactions } from './database-transaction.ts'
import type { LocalBranch } from './local-branch.ts'
import { type OperationScope, outsideOperations } from './nested-call.ts'

/** The function of a transaction, as databases see it that take part in it by themselves. */
export interface TransactionScope {
  readonly transactionId: TransactionId
  /** Whether the function has returned or thrown. What it left behind has no caller that could handle its errors. */
  readonly hasReturned: boolean
  /** Whether the branch list is sealed, or the transaction was given up: nothing can join it any more. */
  readonly isSealed: boolean
  /** Whether code that the function left behind counts as outside of the transaction. */
  readonly isOver: boolean
  /** What became of it, as its client knows. Undefined until it has ended. */
  readonly outcome: 'committed' | 'aborted' | 'in-doubt' | undefined
  /** The operation that keeps the caller's own branch open. What the function asks of its database counts as asked by that operation. */
  readonly ownOperation: OperationScope | undefined
  readonly callbacks: CommitCallbacks
  /**
   * The caller's own branch at a participant of this process. It is opened when it is first needed, and ends with the function.
   * @throws if nothing can join the transaction any more
   */
  ownBranch(participant: LocalParticipant<object>): LocalBranch | Promise<LocalBranch>
  /** Makes the transaction roll back, whatever its function does. */
  refuse(message: string): void
}

/** Set while the function of a transaction runs, in everything that it calls. */
export const transactionScope: AsyncLocalStorage<TransactionScope | undefined> = new AsyncLocalStorage()

/**
 * Runs code that is no part of the transaction in which it is called: `await outside(() => this.attempts.save(attempt))`. What it writes stays, whatever
 * becomes of the transaction. It must not change rows that the transaction has changed: it would wait for locks of its own caller. A transaction that is
 * begun in it takes a second branch of the database, for which callers wait for each other at full `capacity`: begin it afterwards.
 */
export function outside<T>(work: () => T): T {
  if (typeof work !== 'function')
    throw new TypeError(`outside was given ${kindOf(work)}: expected a function, as in outside(() => audit.save(row)).`)
  return outsideDatabaseTransactions(() => inFunction(undefined, work))
}

/**
 * Runs code as the function of a transaction, or outside of any. An operation around it counts no more: it has ended, and left the code behind, or `outside`
 * was called in it.
 */
export function inFunction<T>(scope: TransactionScope | undefined, work: () => T): T {
  return transactionScope.run(scope, () => outsideOperations(work))
}
