import { kindOf } from '../model/describe-value.ts'
import { outsideDatabaseTransactions } from './database-transaction.ts'
import { keepContext } from './lazy-query.ts'
import { outsideOperations } from './nested-call.ts'
import { announceVersion, outsideAllVersions } from './other-versions.ts'
import { outsideOuterTransactions } from './outer-transaction.ts'
import { type TransactionScope, transactionScope } from './scopes.ts'

/**
 * Runs a callback outside the current transaction: `await outside(() => this.attempts.save(attempt))`. Its writes remain even if the transaction
 * aborts. It must not change rows that the transaction has changed, because it would wait for its own caller's locks. Avoid starting a transaction
 * inside it: that needs a second branch in the same database, so callers wait for each other once `capacity` is reached. Start that transaction
 * afterwards instead.
 *
 * If `work` returns a query without awaiting it, that query also runs outside the transaction when it is awaited.
 */
export function outside<T>(work: () => T): T {
  if (typeof work !== 'function')
    throw new TypeError(`outside was given ${kindOf(work)}: expected a function, as in outside(() => audit.save(row)).`)
  return outsideAllVersions(() => keepContext(work()))
}

announceVersion((work) =>
  outsideDatabaseTransactions(() => outsideOuterTransactions(() => inFunction(undefined, work))),
)

/**
 * Runs code as the function of a transaction, or outside of any. An operation around it counts no more: it has ended, and left the code behind, or `outside`
 * was called in it.
 */
export function inFunction<T>(scope: TransactionScope | undefined, work: () => T): T {
  return transactionScope.run(scope, () => outsideOperations(work))
}
