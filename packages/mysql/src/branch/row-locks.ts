import { firstWord, readsTables, type Statement, tablesIn, takesExclusiveLock, takesSharedLock } from './statement.ts'

/** The open transaction of a client. */
interface InnerTransaction {
  /** Whether it would keep the view of its first read on a separate connection. */
  readonly keepsView: boolean
  hasRead: boolean
  /** Whether it has locked a row after a query of the branch, and would have a newer view on a pool. */
  hasLocked: boolean
  /** The tables that it has updated since. ORMs read such rows back, and those are current in any view. */
  readonly updated: Set<string>
}

/**
 * Finds the reads from an old view that the option `strict` refuses even without `startService`: a transaction locks a
 * row by UPDATE, DELETE or a locking read, and then queries a table that it has not updated. Released programs rely on
 * both sides of this rule, so it must become neither wider nor narrower.
 */
export class RowLocks {
  #hasQueried = false
  readonly #transactions = new Map<object, InnerTransaction>()

  begin(client: object, keepsView: boolean): void {
    this.#transactions.set(client, { keepsView, hasRead: false, hasLocked: false, updated: new Set() })
  }

  end(client: object): void {
    this.#transactions.delete(client)
  }

  /** The transaction of the branch has begun again, and has no view yet. */
  noteRestart(): void {
    this.#hasQueried = false
  }

  /** Records a statement, and returns whether it is a read that the rule above refuses. */
  note(client: object | undefined, statement: Statement): boolean {
    const { text } = statement
    const transaction = client && this.#transactions.get(client)
    const command = firstWord(text)
    if (command === 'update' || command === 'delete' || takesExclusiveLock(text) || takesSharedLock(text)) {
      if (transaction === undefined || !this.#hasQueried || (transaction.hasRead && transaction.keepsView)) return false
      const [table] = command === 'update' ? tablesIn(text) : []
      if (table !== undefined) transaction.updated.add(table)
      transaction.hasLocked = true
      return false
    }
    if (!readsTables(statement)) return false
    this.#hasQueried = true
    if (transaction) transaction.hasRead = true
    const locker = [...this.#transactions.values()].find(({ hasLocked }) => hasLocked)
    if (locker === undefined) return false
    const tables = tablesIn(text)
    return tables.length === 0 || tables.some((table) => !locker.updated.has(table))
  }
}
