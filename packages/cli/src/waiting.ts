import { type Clock, timers } from '@verdict/runtime'

/** Waits for `work` for at most `limitMs`, and returns whether it has finished. Rejects if `work` rejects in that time. */
export async function waitAtMost(limitMs: number, work: Promise<unknown>): Promise<boolean> {
  const { promise: timedOut, resolve } = Promise.withResolvers<false>()
  const timer = timers.setTimeout(() => resolve(false), limitMs)
  try {
    return await Promise.race([work.then(() => true), timedOut])
  } finally {
    timers.clearTimeout(timer)
  }
}

/** Resolves after `waitMs` on a clock, which may be simulated. */
export function pause(clock: Clock, waitMs: number): Promise<void> {
  return new Promise((resolve) => clock.after(waitMs, resolve))
}
