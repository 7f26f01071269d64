import type { Clock } from '@verdict/runtime'
import { withTimeLimit } from '@verdict/runtime/internal'

/**
 * Whether the response to an HTTP request has begun. It does not refer to the response, because a timer may keep its
 * transaction for a long time.
 */
export class PendingAnswer {
  #state: 'pending' | 'begun' | 'overdue' = 'pending'
  #inTime: PromiseWithResolvers<boolean> | undefined

  /** Whether a wait has timed out. The request must then get no success, because a query of its code was rejected. */
  get isOverdue(): boolean {
    return this.#state === 'overdue'
  }

  begin(): void {
    this.#end('begun')
  }

  /** Resolves with whether the response begins before any wait times out. Returns undefined if it has. */
  awaitUntil(clock: Clock, untilMs: number): Promise<boolean> | undefined {
    if (this.#state !== 'pending') return this.isOverdue ? Promise.resolve(false) : undefined
    this.#inTime ??= Promise.withResolvers()
    const { promise } = this.#inTime
    void withTimeLimit(
      clock,
      Math.max(0, untilMs - clock.nowMs()),
      () => promise,
      () => this.#end('overdue'),
    )
    return promise
  }

  #end(state: 'begun' | 'overdue'): void {
    if (this.#state !== 'pending') return
    this.#state = state
    this.#inTime?.resolve(state === 'begun')
  }
}
