import { AsyncLocalStorage } from 'node:async_hooks'
import { describeError, kindOf } from '@verdict/protocol'
import { emitWarning, loggableError, warnOnce } from '@verdict/protocol/internal'
import { type CommitCallbacks, runReported } from './commit-callbacks.ts'
import { currentContext, currentTransaction, currentUnit } from './current.ts'
import { refuseInOtherVersion } from './other-versions.ts'
import { outside } from './transaction-scope.ts'

/**
 * Runs a callback after the current transaction commits, and never if it aborts:
 * `afterCommit(() => this.events.emit('placed', order))`. Outside a transaction, the callback runs immediately. The
 * callback is lost if the process dies, so use `tx.after` for work that must happen.
 *
 * If you register the callback in a transaction callback, it runs before `transaction()` resolves. If you register it
 * in an operation, it runs in that operation's service once the commit is applied there. An error that it throws is
 * reported to the participant's `onEvent` and does not change the outcome. The callback does not run if the outcome is
 * in doubt.
 */
export function afterCommit(work: () => unknown): void {
  if (typeof work !== 'function') {
    throw new TypeError(
      `afterCommit was given ${kindOf(work)}: expected a function to run after the commit, as in afterCommit(() => mail.send(order)).`,
    )
  }
  const callbacks = currentCallbacks()
  if (callbacks === undefined) {
    const refusal = refuseInOtherVersion('afterCommit')
    if (refusal !== undefined) throw new Error(refusal)
    // Such code counts as outside after a while, or at once after `InDoubt`, but it may be the rest of that work.
    if (currentUnit()?.isLost) warnOfDroppedCallback()
    else void runReported(currentUnit()?.outcome === 'committed' ? () => outside(work) : work, warnOfFailure)
    return
  }
  warnIfDetached()
  const here = AsyncLocalStorage.snapshot()
  callbacks.keep(() => here(() => outside(work)))
}

/**
 * Returns whether the writes of the running code can still be rolled back by Verdict, so that `afterCommit` would wait.
 * It is true in a transaction callback, an operation, a deferred call, and a route that was requested in a transaction.
 * It is false in `outside`, in `afterCommit` and after the commit.
 *
 * Use it in code that serves both kinds of requests: `if (inTransaction()) return next()` lets a request in a
 * transaction bypass a cache.
 */
export function inTransaction(): boolean {
  if (currentCallbacks() !== undefined) return true
  const refusal = refuseInOtherVersion('inTransaction')
  if (refusal !== undefined) throw new Error(refusal)
  return false
}

/** The callbacks of the transaction or branch to which the running code belongs. */
export function currentCallbacks(): CommitCallbacks | undefined {
  const { kind, operation } = currentContext()
  // The callbacks of `tx.local` belong to the transaction, like those of the code around it.
  return (kind === 'operation' ? operation.callbacks : undefined) ?? currentTransaction()?.callbacks
}

/** Throwing instead would end the process if the caller is a timer. */
function warnOfDroppedCallback(): void {
  warnOnce(
    'afterCommit was called by code that an aborted or doubtful transaction left running, so the callback will not run. Await that code, or start it in outside(() => …) if it does not depend on the outcome.',
    { code: 'VERDICT_AFTER_COMMIT' },
  )
}

/** The callback must not run after an abort, so it is dropped where the outcome will never be known. */
function warnIfDetached(): void {
  const { phase, operation } = currentContext()
  if (phase !== 'detached' || operation === undefined) return
  warnOnce(
    `afterCommit was called by code that ${operation.participant}.${operation.operation} left running, and the callback will not run, because a branch that has only read does not learn the outcome. Call afterCommit before the operation returns.`,
    { code: 'VERDICT_AFTER_COMMIT' },
  )
}

/** Warns of work that failed where no participant reports it. */
export function warnOfFailure(error: unknown): void {
  const logged = loggableError(error)
  const detail = error instanceof Error && logged.stack
  const warning = { code: 'VERDICT_AFTER_COMMIT', ...(detail && { detail }) } as const
  emitWarning(`An afterCommit callback failed: ${describeError(error instanceof Error ? logged : error)}`, warning)
}
