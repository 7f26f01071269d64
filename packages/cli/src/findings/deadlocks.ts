import { describeAge } from '@verdict/admin'
import type { RecentDeadlocks } from '@verdict/protocol/internal'
import { count } from './finding.ts'

/** The page that explains how to avoid deadlocks, from the root of the package. */
export const deadlockManual = 'docs/guides/isolation.md#deadlocks-across-services'

/**
 * Describes the deadlocks that the leader has broken. They are not a finding, because a retry usually commits the
 * victim.
 */
export function describeDeadlocks({ count: number, cycle, ageMs }: RecentDeadlocks): string {
  const places = cycle.map(({ participant, what }) => `${participant} (${what})`).join(', ')
  return `Verdict has broken ${count(number, 'deadlock')} in the last 15 minutes. In the latest, ${describeAge(ageMs)} ago, transactions waited for each other in ${places}.`
}
