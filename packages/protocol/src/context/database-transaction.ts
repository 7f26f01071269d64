import { AsyncLocalStorage } from 'node:async_hooks'
import { sharedValue } from './copies.ts'
import { keepContext } from './lazy-query.ts'

/** A transaction that a library has begun in the service's own database, while its callback runs. */
export interface DatabaseTransaction {
  /** Names the call that began it. */
  readonly what: string
  /** Code that its callback left behind is outside. */
  readonly isOver: boolean
}

const surrounding = sharedValue('database transaction', () => new AsyncLocalStorage<DatabaseTransaction | undefined>())

/** Runs the callback of a library's transaction, so that a transaction of Verdict that is begun in it can be refused. */
export function inDatabaseTransaction<T>(transaction: DatabaseTransaction, work: () => T): T {
  return surrounding.run(transaction, () => keepContext(work()))
}

/** The same for a callback whose end is that of the library's transaction. */
export async function runInDatabaseTransaction<T>(what: string, work: () => T): Promise<Awaited<T>> {
  const transaction = { what, isOver: false }
  try {
    return await inDatabaseTransaction(transaction, work)
  } finally {
    transaction.isOver = true
  }
}

/** The call that began the library's transaction in which the code runs. Undefined outside of any. */
export function surroundingDatabaseTransaction(): string | undefined {
  const transaction = surrounding.getStore()
  return transaction === undefined || transaction.isOver ? undefined : transaction.what
}

export function outsideDatabaseTransactions<T>(work: () => T): T {
  return surrounding.run(undefined, work)
}
