import type { Measured, Round } from '../common/generator-process.ts'

/**
 * Measures a closed loop for a time that may be only a few latencies long. Orders tend to finish in waves, so counting
 * them would depend on where the time ends. Instead, each order counts with the part of its duration that lies in the
 * measured time, and the load continues until the last such order has finished.
 */
export async function measureShortTurn(
  order: () => Promise<unknown>,
  { inFlight, warmUpMs, measureMs }: Round,
): Promise<Measured> {
  const beginMs = performance.now() + warmUpMs
  const endMs = beginMs + measureMs
  const latencies: number[] = []
  const counted = { committed: 0, refused: 0 }
  let orders = 0
  const measuring = new Set(Array.from({ length: inFlight }, (_, customer) => customer))
  const loop = async (customer: number): Promise<void> => {
    while (measuring.size > 0) {
      const startedMs = performance.now()
      counted[(await order()) ? 'committed' : 'refused'] += 1
      const nowMs = performance.now()
      const overlapMs = Math.min(nowMs, endMs) - Math.max(startedMs, beginMs)
      if (nowMs >= endMs) measuring.delete(customer)
      if (overlapMs <= 0) continue
      orders += overlapMs / (nowMs - startedMs)
      latencies.push(nowMs - startedMs)
    }
  }
  await Promise.all(Array.from(measuring, loop))
  latencies.sort((a, b) => a - b)
  const percentile = (share: number): number => latencies[Math.floor(share * latencies.length)] ?? 0
  return { perSecond: (1_000 * orders) / measureMs, p50Ms: percentile(0.5), p99Ms: percentile(0.99), ...counted }
}
