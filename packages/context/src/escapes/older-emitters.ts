// A stream or an emitter that is older than a transaction calls the transaction's listeners in another context:
//   await verdict.transaction(() => pipeline(olderStream, parser, writer))
import { AsyncLocalStorage } from 'node:async_hooks'
import { captureContext } from '../capture-context.ts'
import { currentContext, currentUnit, isCodeRunning } from '../current.ts'
import type { AroundListener } from '../listeners.ts'
import type { UnitOfWork } from '../unit-of-work.ts'
import { callSiteOf } from './call-sites.ts'
import { reportEscape } from './report.ts'
import { currentTrail, type Trail } from './trails.ts'

/** A call of a listener outside the transaction that has added it. */
interface StrayCall {
  /** Where the listener was added. */
  readonly trail: Trail
  /** The unit in whose context it was called. */
  readonly ranIn: UnitOfWork | undefined
  /** Whether the code that added it is still running. */
  readonly isAwaited: () => boolean
}

/** `outside` clears it. */
export const strayCalls: AsyncLocalStorage<StrayCall | undefined> = new AsyncLocalStorage()

/**
 * Returns a wrapper for a listener that the running transaction is adding, or undefined outside a transaction. If the
 * listener is later called outside that transaction, the wrapper records this in `strayCalls` for `checkStrayStep`.
 */
export function markStrayCalls(): AroundListener | undefined {
  if (currentContext().phase !== 'running') return undefined
  const unit = currentUnit()
  const trail = currentTrail()
  const within = captureContext()
  const isAwaited = (): boolean => within(isCodeRunning)
  return (call) => {
    const ranIn = currentUnit()
    return ranIn !== unit && isAwaited() ? strayCalls.run({ trail, ranIn, isAwaited }, call) : call()
  }
}

/** Reports a query or a request of such a call, unless the listener has begun a transaction for it. */
export function checkStrayStep(): void {
  const stray = strayCalls.getStore()
  if (stray === undefined || stray.ranIn !== currentUnit() || !stray.isAwaited()) return
  const { lines, packages } = callSiteOf(stray.trail)
  const step = callSiteOf(currentTrail()).lines
  if (lines === '' || step === '') return
  reportEscape(
    `A transaction listened to a stream or an emitter at ${lines}, but the listener's query or request at ${step} ran ${stray.ranIn ? 'in another transaction' : 'outside any transaction'}. Read the stream with for await, or wrap the function that makes the query in AsyncResource.bind. If the work is independent on purpose, wrap it in outside(() => …).`,
    packages,
  )
}
