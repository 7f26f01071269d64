import { errorsWithin } from '@verdict/protocol'
import { isLockConflict } from '@verdict/protocol/internal'
import type { OwnBranches } from '../context/own-branches.ts'
import { maxErrorHandlingMs } from '../early-release.ts'
import type { TransactionState } from '../transaction-state.ts'

/** A callback that still sends queries or calls this long after a conflict is taken to be in a retry loop. */
const recheckMs = 25

/**
 * Ends a serializable attempt whose first failure is a conflict, even if its callback goes on (rule R40). A callback
 * that only cleans up gets time to finish, so that it does not overlap with what its caller does next.
 */
export function endLostAttempt(state: TransactionState, own: OwnBranches): void {
  const reason = state.branches.rollbackReason
  if (!reason?.retryable || !isLockConflict(reason.code)) return
  const { clock } = state.context.world
  const untilMs = clock.nowMs() + maxErrorHandlingMs
  const watch = (): void => {
    if (state.branches.sealed) return
    const { refusals } = state
    const lastError = own.operation?.errors?.[0] // a client that is checked out gets its refusals from the branch
    clock.after(recheckMs, () => {
      const isRepeating = state.refusals > refusals || own.operation?.errors?.[0] !== lastError
      if (!state.branches.sealed && (isRepeating || clock.nowMs() >= untilMs)) state.interrupt(reason)
      else watch()
    })
  }
  clock.after(recheckMs, watch)
}

/** Whether an error is PostgreSQL's own report of a conflict. Unlike a conclusion from stale reads, it is true. */
export function isSerializationError(error: unknown): boolean {
  return errorsWithin(error).some((one) => Object(one).code === '40001')
}
