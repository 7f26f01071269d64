import { AsyncLocalStorage } from 'node:async_hooks'
import type { QueryResult } from '../connection/connection.ts'

interface CustomCheckout {
  hasReachedBranch: boolean
  isOver: boolean
}

/** A call, in a transaction, of a `connect` that the service has put above its pool. */
export const customCheckout: AsyncLocalStorage<CustomCheckout> = new AsyncLocalStorage()

/**
 * Whether a custom `connect`, or the `release` of its client, is rolling back what a user of the connection may have
 * left open.
 */
export function isCleanupOfCheckout(text: string): boolean {
  return customCheckout.getStore()?.isOver === false && /^\s*rollback\s*(?:;\s*)?$/i.test(text)
}

/**
 * The result of SELECT 1, if a custom `connect` is checking its connection with it. Any query would fix the isolation
 * level of the branch, which the caller of `connect` may be about to choose.
 */
export function resultOfHealthCheck(text: string): QueryResult<object> | undefined {
  const found =
    customCheckout.getStore()?.isOver === false && /^\s*select\s+1(?:\s+as\s+(\w+))?\s*(?:;\s*)?$/i.exec(text)
  if (!found) return undefined
  const name = found[1]?.toLowerCase() ?? '?column?'
  return Object.assign({ command: 'SELECT', rowCount: 1, rows: [{ [name]: 1 }] }, { fields: [{ name }] })
}
