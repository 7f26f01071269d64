import { kindOf } from '../model/describe-value.ts'
import { outsideDatabaseTransactions } from './database-transaction.ts'
import { keepContext } from './lazy-query.ts'
import { outsideOperations } from './nested-call.ts'
import { announceVersion, outsideAllVersions } from './other-versions.ts'
import { outsideOuterTransactions } from './outer-transaction.ts'
import { type TransactionScope, transactionScope } from './scopes.ts'

/**
 * Runs code that is no part of the transaction in which it is called: `await outside(() => this.attempts.save(attempt))`. What it writes stays, whatever
 * becomes of the transaction. It must not change rows that the transaction has changed: it would wait for locks of its own caller. A transaction that is
 * begun in it takes a second branch of the database, for which callers wait for each other at full `capacity`: begin it afterwards.
 *
 * A query that `work` returns without `await` runs outside, too, when it is awaited.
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
