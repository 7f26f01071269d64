import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { onTestFinished } from 'vitest'

/**
 * Collects the problems that Verdict warns about during the current test. The process itself emits each warning only
 * once.
 */
export function collectDifferences(): readonly string[] {
  const problems: string[] = []
  const collect = (difference: unknown): void => void problems.push((difference as { problem: string }).problem)
  subscribe('verdict:pool-difference', collect)
  onTestFinished(() => void unsubscribe('verdict:pool-difference', collect))
  return problems
}
