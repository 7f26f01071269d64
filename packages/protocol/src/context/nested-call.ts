import type { AsyncLocalStorage } from 'node:async_hooks'
import type { TransactionId } from '../model/id.ts'
import { reasonCodes } from '../model/reason.ts'
import { shareInstanceOf } from './copies.ts'
import { currentContext } from './current.ts'
import { type OperationScope, operationScope } from './scopes.ts'

/** Code of an operation tried to begin, call or commit a transaction from inside its branch. */
export class NestedCallError extends Error {
  override readonly name = 'NestedCallError'
  readonly code: string = reasonCodes.nestedCall
  readonly retryable = false

  constructor(attempted: string, scope: OperationScope) {
    super(
      `${attempted} was requested inside the operation ${scope.participant}.${scope.operation}, which already runs in a ` +
        'transaction. An operation can only use its own resource. Make the call from the client that began the transaction.',
    )
  }
}
shareInstanceOf(NestedCallError, 'NestedCallError')

/**
 * Refuses `attempted` (for example `a call to inventory.reserve`) if the code of an operation requests it.
 * @param id of the transaction that makes the call: code of its own client may make it
 * @throws NestedCallError
 */
export function forbidNested(attempted: string, id?: TransactionId): void {
  const { kind, phase, operation } = currentContext()
  if (kind === 'none' || kind === 'callback' || phase !== 'running') return
  if (id === undefined || operation.localTo !== id) throw new NestedCallError(attempted, operation)
}

/** Runs code outside the scope of the surrounding operation. */
export function outsideOperations<T>(work: () => T): T {
  if (operationScope.getStore() === undefined) return work()
  return (operationScope as AsyncLocalStorage<OperationScope | undefined>).run(undefined, work)
}
