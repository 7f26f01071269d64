/** The geometric mean of ratios, with its 95% confidence interval. A single ratio has no interval. */
export interface Estimate {
  readonly mean: number
  readonly low?: number
  readonly high?: number
}

/** Student's t for a two-sided 95% interval, from one degree of freedom. */
const quantiles = [12.71, 4.3, 3.18, 2.78, 2.57, 2.45, 2.36, 2.31, 2.26]

const average = (values: readonly number[]): number => values.reduce((sum, value) => sum + value, 0) / values.length

/**
 * Estimates a ratio from the rounds of one or more starts, each of which has the same number of rounds. Rounds of one
 * start share the luck of their processes, such as what V8 has optimized, so each start counts as one sample.
 */
export function estimate(ratios: readonly number[], starts = 1): Estimate {
  const logs = ratios.map(Math.log)
  const rounds = logs.length / starts
  const ofStart = (_: unknown, start: number): number => average(logs.slice(start * rounds, (start + 1) * rounds))
  const samples = starts > 1 ? Array.from({ length: starts }, ofStart) : logs
  const mean = average(samples)
  const freedom = samples.length - 1
  if (freedom < 1) return { mean: Math.exp(mean) }
  const standardError = Math.sqrt(average(samples.map((sample) => (sample - mean) ** 2)) / freedom)
  const margin = (quantiles[freedom - 1] ?? 1.96 + 2.7 / freedom) * standardError
  return { mean: Math.exp(mean), low: Math.exp(mean - margin), high: Math.exp(mean + margin) }
}

export function formatEstimate({ mean, low, high }: Estimate): string {
  return `${mean.toFixed(2)}${low && high ? ` (95%: ${low.toFixed(2)} to ${high.toFixed(2)})` : ''}`
}
