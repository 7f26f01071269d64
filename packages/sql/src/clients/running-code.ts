// Guess: parallel code can be taken for the holder's. Its write is then refused, and its read sees uncommitted rows of
// its own branch. After the opposite mistake, the query waits for its turn.
import { AsyncLocalStorage } from 'node:async_hooks'
import { sharedValue } from '@verdict/protocol/internal'
import { timers } from '@verdict/runtime'

// Finds out which client of a branch the running code works for. The asynchronous context alone is not enough: after
// `await pool.connect()` the code that has the client is in the same context as the code that runs in parallel to it.
// So there are two sources of evidence: the reply that has resumed the code, and the callback of a library's
// transaction that surrounds it.

/** The part of a checkout that is needed to decide whether the running code works for it. */
export interface CodeOwner {
  /** The checkouts that held the session when this one got its turn. Its code counts as their code too. */
  readonly hosts: readonly CodeOwner[]
  /**
   * Whether a callback surrounds all of its transaction, so that code outside the callback is known not to belong to
   * it.
   */
  hasCallback: boolean
  /** Whether its transaction has just begun. A callback that starts later covers only a part of the transaction. */
  isAtBegin: boolean
}

const resumed = sharedValue<{ by?: CodeOwner | undefined }>('resumed code', () => ({}))

const surroundedBy = sharedValue('client of callback', () => new AsyncLocalStorage<CodeOwner>())

/**
 * Delivers a reply in a separate event loop callback. Node runs all promise reactions and ticks between two immediates,
 * and nothing else. So all code that runs until `after` was resumed by this reply.
 */
export function deliverReply(owner: CodeOwner, deliver: () => void, after: () => void): void {
  timers.setImmediate(() => {
    resumed.by = owner
    deliver()
  })
  timers.setImmediate(() => {
    resumed.by = undefined
    after()
  })
}

/**
 * Runs the callback of a library's transaction, which the library calls when its BEGIN has a reply. The callback then
 * counts as the code of that client, even after it has waited for a timer or for another service.
 */
export function inTransactionCallback<T>(callback: () => T): T {
  const owner = resumed.by
  if (owner === undefined) return callback()
  const { isAtBegin } = owner
  const result = surroundedBy.run(owner, callback)
  // Without a promise the transaction continues outside the callback, as with `await knex.transaction()`.
  if (isAtBegin && result instanceof Promise) owner.hasCallback = true
  return result
}

/** The checkouts that the running code is known to work for. */
export function ownersOfRunningCode(): readonly CodeOwner[] {
  return [resumed.by, surroundedBy.getStore()].flatMap((owner) => (owner ? [owner, ...owner.hosts] : []))
}

/**
 * Collects the evidence on whether the running code works for a checkout.
 * @returns a function that evaluates it, with undefined for "unknown". It is called later, because the callback of the
 *   transaction may not have started yet.
 */
export function examineRunningCode(owner: CodeOwner): () => boolean | undefined {
  const surrounding = surroundedBy.getStore()
  if (surrounding === owner || surrounding?.hosts.includes(owner)) return () => true
  // Outside the callback, a reply may have resumed parallel code through a promise that both await.
  if (ownersOfRunningCode().includes(owner)) return () => (owner.hasCallback ? undefined : true)
  return () => (owner.hasCallback ? false : undefined)
}
