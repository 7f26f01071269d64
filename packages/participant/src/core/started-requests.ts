import type { Call } from '@verdict/protocol'

/**
 * How many requests an instance remembers. Beyond about this many in one budget, a lost request aborts its transaction
 * instead of being sent again.
 */
export const maxStartedRequests = 10_000

type RequestName = Pick<Call, 'id' | 'nonce'>

/**
 * The HTTP requests for which an instance has opened a branch. It still knows them when it has forgotten or replaced
 * the branch (rule H11).
 */
export class StartedRequests {
  /** When the owner stops waiting for each request, in the order of their starts. */
  readonly #endsAtMs = new Map<string, number>()
  /** Until then, an owner may be waiting for a request that was removed from the map. */
  #unsureUntilMs = Number.NEGATIVE_INFINITY

  add(request: RequestName, endsAtMs: number): void {
    this.#endsAtMs.set(keyOf(request), endsAtMs)
    for (const [key, oldEndsAtMs] of this.#endsAtMs) {
      if (this.#endsAtMs.size <= maxStartedRequests) return
      this.#endsAtMs.delete(key)
      this.#unsureUntilMs = Math.max(this.#unsureUntilMs, oldEndsAtMs)
    }
  }

  has(request: RequestName): boolean {
    return this.#endsAtMs.has(keyOf(request))
  }

  /** Whether a request for which an owner is still waiting has certainly not been started. */
  isNew(request: RequestName, nowMs: number): boolean {
    return !this.has(request) && nowMs > this.#unsureUntilMs
  }
}

function keyOf({ id, nonce }: RequestName): string {
  return `${id} ${nonce}`
}
