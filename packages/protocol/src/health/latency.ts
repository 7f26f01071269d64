// A latency histogram is a list of counts. Class 0 has durations up to 1 ms, and each further class ends 19 % above the
// one before.

const classesPerDoubling = 4

/** Enough for the longest budget. */
export const latencyClasses = 84

export function latencyClassOf(ms: number): number {
  return Math.min(latencyClasses - 1, Math.ceil(classesPerDoubling * Math.log2(Math.max(1, ms))))
}

/** Returns the upper bound of the class that contains a percentile, in ms. Undefined if the histogram is empty. */
export function percentileMs(histogram: readonly number[], share: number): number | undefined {
  let left = share * histogram.reduce((sum, count) => sum + count, 0)
  if (left === 0) return undefined
  const found = histogram.findIndex((count) => {
    left -= count
    return left <= 0
  })
  return Math.round(10 * 2 ** (found / classesPerDoubling)) / 10
}
