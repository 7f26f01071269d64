import { AsyncLocalStorage } from 'node:async_hooks'
import type { TransactionId } from '../model/id.ts'
import { reasonCodes } from '../model/reason.ts'
import type { CommitCallbacks } from './commit-callbacks.ts'
import type { LocalBranch } from './local-branch.ts'

/** The operation of a participant whose code is running. */
export interface OperationScope {
  readonly participant: string
  readonly operation: string
  /** The transaction whose client runs this code as an operation: the code may call other participants in it. */
  readonly localTo?: TransactionId | undefined
  /** The operation has returned or thrown. Code that it left running counts as outside. */
  readonly hasEnded?: boolean
  /** The operation has ended, and its transaction too. Code that it left running may use the database by itself. */
  readonly isOver?: boolean
  /** Work that waits for the commit of the branch. */
  readonly callbacks?: CommitCallbacks | undefined
  /** Whether the operation is run after the commit that it waited for: what it requests elsewhere is not undone by an abort. */
  readonly isDeferred?: boolean
  /** The branch in which code of the client's own process runs. */
  readonly branch?: LocalBranch | undefined
}

/**
 * Set while the code of an operation runs inside a branch, in everything that it calls. Clients check it before they begin or call anything: a
 * transaction inside a branch would wait for locks that the branch holds.
 */
export const operationScope: AsyncLocalStorage<OperationScope> = new AsyncLocalStorage()

/** Code of an operation tried to begin, call or commit a transaction from inside its branch. */
export class NestedCallError extends Error {
  override readonly name = 'NestedCallError'
  readonly code: string = reasonCodes.nestedCall
  readonly retryable = false

  constructor(attempted: string, scope: OperationScope) {
    super(
      `${attempted} was asked for inside the operation ${scope.participant}.${scope.operation}, which runs in a branch of a ` +
        'transaction already. Operations work on their own resource only: let the client that began the transaction make the call.',
    )
  }
}

/**
 * Refuses `attempted` (for example `a call to inventory.reserve`) if the code of an operation requests it.
 * @param id of the transaction that makes the call: code of its own client may make it
 * @throws NestedCallError
 */
export function forbidNested(attempted: string, id?: TransactionId): void {
  const scope = operationScope.getStore()
  if (scope === undefined || scope.hasEnded || (id !== undefined && scope.localTo === id)) return
  throw new NestedCallError(attempted, scope)
}

/** Runs code outside the scope of the surrounding operation. */
export function outsideOperations<T>(work: () => T): T {
  if (operationScope.getStore() === undefined) return work()
  return (operationScope as AsyncLocalStorage<OperationScope | undefined>).run(undefined, work)
}
