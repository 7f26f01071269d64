import type { PoolDifference } from '@verdict/sql'
import { firstWord, readsTables, type TransactionCommand, tablesIn, takesRowLock } from './statement.ts'

export const oldSnapshot: PoolDifference = {
  problem:
    'A transaction of the database library locked a row and then read without a lock. At REPEATABLE READ that read uses the snapshot from the first read of the branch, which is older than the lock, so it may miss what the previous holder of the lock has written.',
  remedy:
    "Read with FOR UPDATE, or let the pool use READ COMMITTED: pool.on('connection', (one) => one.query('set session transaction isolation level read committed')).",
}

/** What a client's transaction would see on a separate connection. */
interface TransactionView {
  /** Whether each of its reads would get a new snapshot. */
  readonly isReadCommitted: boolean
  hasRead: boolean
  /** Whether it has taken a lock after the snapshot of the branch, and would have a newer snapshot on a pool. */
  isAheadOfSnapshot: boolean
  /** The tables that it has updated. ORMs read such rows back, and those are current in any snapshot. */
  readonly updated: Set<string>
}

/**
 * Follows the snapshot of a branch at REPEATABLE READ. The first plain read fixes it for the whole branch, whereas on a pool each transaction has its own.
 * That matters for the usual way of protecting an invariant: lock a row, then read the rows that it guards.
 */
export class Snapshot {
  #exists = false
  readonly #wantsReadCommitted = new WeakSet<object>()
  readonly #views = new Map<object, TransactionView>()

  /** Records a command of a client about its transaction. */
  noteCommand(client: object, { kind, name }: TransactionCommand): void {
    if (kind === 'isolate' && name.startsWith('read ')) this.#wantsReadCommitted.add(client)
    if (kind === 'commit' || kind === 'roll back') this.#views.delete(client)
    if (kind !== 'begin') return
    const isReadCommitted = this.#wantsReadCommitted.delete(client)
    this.#views.set(client, { isReadCommitted, hasRead: false, isAheadOfSnapshot: false, updated: new Set() })
  }

  /**
   * Records any other statement.
   * @returns `renew` for a lock that should have a new snapshot after it, and `stale` for a read that does not get one
   */
  noteStatement(client: object | undefined, text: string): 'renew' | 'stale' | undefined {
    const view = client && this.#views.get(client)
    const first = firstWord(text)
    if (takesRowLock(text) || first === 'update' || first === 'delete') {
      if (view === undefined || !this.#exists || (view.hasRead && !view.isReadCommitted)) return undefined
      if (first === 'update') for (const table of tablesIn(text).slice(0, 1)) view.updated.add(table)
      view.isAheadOfSnapshot = true
      return 'renew'
    }
    if (!readsTables(text)) return undefined
    this.#exists = true
    if (view) view.hasRead = true
    // A read through the pool counts too, because the code of an open transaction may have sent it.
    const ahead = [...this.#views.values()].find(({ isAheadOfSnapshot }) => isAheadOfSnapshot)
    if (ahead === undefined) return undefined
    const tables = tablesIn(text)
    return tables.length > 0 && tables.every((table) => ahead.updated.has(table)) ? undefined : 'stale'
  }

  /** The transaction of the branch has begun again, before the lock of this client. */
  renewed(client: object): void {
    this.#exists = false
    const view = this.#views.get(client)
    if (view) view.isAheadOfSnapshot = false
  }
}
