// Decides what becomes of a held request (rule H12). Time decides only how soon a request is refused. It never releases
// a request of running code.
import type { Activity } from '@verdict/protocol/internal'

/** How often held requests are examined. Waits are counted in these checks, so a blocked event loop counts as one. */
export const checkMs = 25

/** Code that has had nothing under way for this long is taken to wait for the request. */
export const maxIdleMs = 500

/** How long a request waits for an outcome that has been requested. An outcome that is in doubt can take hours. */
const maxOutcomeWaitMs = 2_000

/** What is known about a held request. */
export interface HoldFacts {
  /** Of the code that has made the request. */
  readonly activity: Activity
  readonly hasOutcome: boolean
  /**
   * Whether other code has returned without a request to the same endpoint. Code that is idle then probably waits for
   * something else.
   */
  readonly isBackground: boolean
  /** Whether the process cannot keep the request any longer, because it holds too much or is stopping. */
  readonly mustLeave: boolean
  readonly idleMs: number
  /** How long ago the commit or the vote was requested. */
  readonly sealedMs: number
}

/** `wait` keeps the request and restarts the count of `idleMs`. `idle` keeps it and continues that count. */
export type HoldStep = 'send' | 'refuse' | 'wait' | 'idle'

/** Returns what to do with a held request now. */
export function nextHoldStep(facts: HoldFacts): HoldStep {
  const { activity, hasOutcome, mustLeave } = facts
  if (hasEnded(activity)) return hasOutcome || mustLeave || facts.sealedMs >= maxOutcomeWaitMs ? 'send' : 'wait'
  if (mustLeave) return 'refuse'
  if (!hasOutcome && (activity === 'busy' || facts.isBackground)) return 'wait'
  return facts.idleMs >= maxIdleMs ? 'refuse' : 'idle'
}

/** Whether the code has ended, which proves that it does not wait for a request that is still held. */
export function hasEnded(activity: Activity): boolean {
  return activity === 'returned' || activity === 'threw'
}
