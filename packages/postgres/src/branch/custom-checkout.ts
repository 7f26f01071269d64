import { AsyncLocalStorage } from 'node:async_hooks'

interface CustomCheckout {
  hasReachedBranch: boolean
  isOver: boolean
}

/** A call, in a transaction, of a `connect` that the service has put above its pool. */
export const customCheckout: AsyncLocalStorage<CustomCheckout> = new AsyncLocalStorage()

const cleanups = /^\s*(discard\s+all|reset\s+all|rollback)\s*;?\s*$/i

/** The command, if a custom `connect` is removing what the previous user of the connection may have left behind. */
export function cleanupOfCheckout(text: string): 'DISCARD' | 'RESET' | 'ROLLBACK' | undefined {
  if (customCheckout.getStore()?.isOver !== false) return undefined
  return cleanups.exec(text)?.[1]?.split(/\s/)[0]?.toUpperCase() as ReturnType<typeof cleanupOfCheckout>
}
