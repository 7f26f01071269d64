import type { LockWaitSource } from '@verdict/participant'
import type { LockOwner, LockTable } from './locks.ts'
import { describeLock } from './transaction.ts'

/** The lock waits of a store. One process owns all its branches, so every holder is named by its transaction. */
export function lockWaitsOf(locks: Pick<LockTable<LockOwner>, 'waits'>): LockWaitSource {
  return {
    async read(minRunningMs) {
      const waits = locks.waits()
      if (!waits.some(({ waitedMs }) => waitedMs >= minRunningMs)) return undefined
      return waits.flatMap(({ owner, key, blockers }) => {
        if (owner.id === undefined) return []
        const named = blockers.flatMap(({ id }) => (id === undefined ? [] : [{ transaction: id }]))
        return [{ waiter: owner.id, what: describeLock(key), blockers: named }]
      })
    },
  }
}
