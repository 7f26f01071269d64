import { type Reason, reasonCodes } from '@verdict/protocol'
import {
  classifyReason,
  FailureWindow,
  failureCauseOf,
  historyMs,
  maxRecentErrors,
  type RecentError,
  type RecentFailures,
} from '@verdict/protocol/internal'

/** Whether a reason arose in this service, and not because its client or another service is gone. */
function isOwn({ code, operation }: Reason): boolean {
  return classifyReason(code)?.failure === 'service' || (code === reasonCodes.budgetSpent && operation !== undefined)
}

/**
 * Counts how the branches of an instance end, and keeps the latest errors. It does no I/O. A branch counts once, when
 * the service has done its part: when the branch is prepared, read-only, committed in one phase, or refused. The
 * outcome does not matter, because other services decide it too.
 */
export class RecentBranches {
  readonly #window = new FailureWindow()
  /** The newest comes last. */
  readonly #errors = new Map<string, Omit<RecentError, 'ageMs'> & { readonly atMs: number }>()

  succeeded(nowMs: number): void {
    this.#window.add(nowMs, 1)
  }

  refused(nowMs: number, reason: Reason): void {
    const { code, operation } = reason
    const cause = isOwn(reason) ? failureCauseOf(reason) : undefined
    this.#window.add(nowMs, 1, cause)
    if (cause !== undefined) this.noteError(nowMs, { code, message: cause.message, ...(operation && { operation }) })
  }

  noteError(nowMs: number, error: Omit<RecentError, 'ageMs' | 'count'>): void {
    const key = `${error.code} ${error.operation}`
    const before = this.#errors.get(key)
    const count = before !== undefined && nowMs - before.atMs < historyMs ? before.count + 1 : 1
    this.#errors.delete(key)
    const [oldest] = this.#errors.set(key, { ...error, count, atMs: nowMs }).keys()
    if (oldest !== undefined && this.#errors.size > maxRecentErrors) this.#errors.delete(oldest)
  }

  read(nowMs: number): { readonly branches: RecentFailures; readonly errors: readonly RecentError[] } {
    const errors = [...this.#errors.values()].map(({ atMs, ...error }) => ({
      ...error,
      ageMs: Math.round(nowMs - atMs),
    }))
    return { branches: this.#window.read(nowMs), errors: errors.filter(({ ageMs }) => ageMs < historyMs).toReversed() }
  }
}
