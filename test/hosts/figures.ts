import type { LockPeriod } from './lock-meter.ts'
import { isCommitted, type Order } from './order.ts'

/** An order that takes longer has waited for a resend or a timeout. */
export const slowMs = 400

export const seconds = (ms: number): string => `${(ms / 1_000).toFixed(1)} s`

/** The longest time between `fromMs` and `toMs` in which some stream had no commit. */
export function longestPauseMs(orders: readonly Order[], fromMs: number, toMs: number): number {
  const pauses = [...Map.groupBy(orders, ({ stream }) => stream).values()].flatMap((stream) => {
    const commits = stream.filter(isCommitted).map(({ endedMs }) => endedMs)
    const times = [fromMs, ...commits.filter((ms) => ms > fromMs && ms < toMs).sort((a, b) => a - b), toMs]
    return times.slice(1).map((ms, index) => ms - (times[index] ?? ms))
  })
  return pauses.length === 0 ? toMs - fromMs : Math.max(...pauses)
}

/** The longest time for which one transaction had rows locked. With `sinceMs`, only the time from then on counts. */
export function longestLockMs(periods: readonly LockPeriod[], sinceMs = 0): number {
  return periods.reduce((longest, { fromMs, toMs }) => Math.max(longest, toMs - Math.max(fromMs, sinceMs)), 0)
}

/** Says how many of the orders that were sent in this period were slow, as in `3 of 75`. */
export function slowShare(orders: readonly Order[], fromMs: number, toMs: number): string {
  const sent = orders.filter(({ sentMs }) => sentMs >= fromMs && sentMs < toMs)
  return `${sent.filter(({ sentMs, endedMs }) => endedMs - sentMs > slowMs).length} of ${sent.length}`
}
