import { explainByAbort } from '@verdict/context'
import { type Reason, reasonCodes } from '@verdict/protocol'
import { hideDetails } from '@verdict/protocol/internal'

/**
 * An operation used its branch incorrectly. It sent a statement that would end the transaction, sent a statement after
 * the branch had ended, used a library feature that branches do not support, or saved a model object from an aborted
 * attempt: docs/guides/queries.md#what-is-different-from-a-pool.
 */
export class BranchMisuseError extends Error {
  override readonly name = 'BranchMisuseError'
  readonly code = 'branch-misused'
}

export const parallelTransactions =
  'Two parallel transactions were begun inside another transaction, so one would be nested in the other. Await the first before you begin the second.'

export const begunTwice =
  'A transaction was begun inside another transaction on the same client. Use a savepoint instead.'

export const undoesOtherClients =
  'A transaction of the database library was rolled back, and other code had worked in the same branch since it began, for example by a query through the pool. The rollback could undo that work too, or a write that it has read. The whole Verdict transaction is therefore aborted. Pass the open transaction to every query inside it, or use outside(() => …) for a write that must commit by itself.'

export const transactionLeftOpen: Reason = {
  code: reasonCodes.operationFailed,
  message:
    'The operation returned while a transaction that it had begun was neither committed nor rolled back. Await that transaction before returning.',
  retryable: false,
}

export const checkoutLeftRunning: Reason = {
  code: reasonCodes.operationFailed,
  message:
    'The operation returned while code that it had started was waiting for a connection of the pool. Await every query and transaction before returning.',
  retryable: false,
}

export function endsTransaction(command: string): BranchMisuseError {
  return new BranchMisuseError(
    `${command} is not allowed in an operation, because Verdict commits or rolls back all participants together. Throw an error to abort, or use SAVEPOINT to roll back a part.`,
  )
}

/** Its details are hidden, because other requests may get this error through a shared promise. */
export function statementAfterEnd(label: string): BranchMisuseError {
  const message =
    explainByAbort(`The branch has ended, and «${label}» was not run`) ??
    `The branch has ended, so this statement was not run: ${label}. Its transaction has aborted, or its operation had already returned. Start a timer or a poller in outside(() => …).`
  return hideDetails(new BranchMisuseError(message))
}

export function statementAfterRollback(label: string): string {
  return `This statement was not run, because the transaction that it was sent through has not begun, or was rolled back: ${label}. That happens if one of several parallel queries fails. Wait for all of them with Promise.allSettled before that transaction ends.`
}
