import { type Clock, systemClock } from '@verdict/runtime'

/**
 * The machine's clock, which a test can also move forward. A test gives a transaction a long budget, and spends it with
 * `skip` once the transaction has reached the right step. A short budget could run out before that step on a busy
 * machine.
 */
export function skippingClock(): Clock & { skip(ms: number): void } {
  let skippedMs = 0
  const nowMs = (): number => systemClock.nowMs() + skippedMs
  const waiting = new Set<() => void>()
  return {
    nowMs,
    wallMs: () => systemClock.wallMs(),
    after(delayMs, callback) {
      const dueMs = nowMs() + delayMs
      const cancel = (): void => {
        timer.cancel()
        waiting.delete(fireIfDue)
      }
      const fireIfDue = (): void => {
        timer.cancel()
        if (nowMs() < dueMs) timer = systemClock.after(dueMs - nowMs(), fireIfDue)
        else if (waiting.delete(fireIfDue)) callback()
      }
      let timer = systemClock.after(delayMs, fireIfDue)
      waiting.add(fireIfDue)
      return { cancel }
    },
    /** The timers that become due fire at once, in the order in which they were set. */
    skip(ms) {
      skippedMs += ms
      for (const fireIfDue of [...waiting]) if (waiting.has(fireIfDue)) fireIfDue()
    },
  }
}
