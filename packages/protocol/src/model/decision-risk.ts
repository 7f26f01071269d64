import { z } from 'zod'
import type { Outcome } from './outcome.ts'

/**
 * A reason why an operator's decision after a restore may be wrong (rule R16).
 *
 * - `expired-record`: other participants may have committed the id long ago, and its record has been deleted.
 * - `against-log`: the old log has the opposite outcome, which the client may have received.
 */
export type DecisionRisk = 'expired-record' | 'against-log'

export const decisionRisk: z.ZodType<DecisionRisk> = z.enum(['expired-record', 'against-log'])

/** Returns the risks of deciding an unaccounted transaction that the operator has not confirmed. */
export function unconfirmedRisks(
  { mayBeForgotten, inLog }: { readonly mayBeForgotten?: true; readonly inLog?: Outcome },
  outcome: Outcome,
  confirmed: readonly DecisionRisk[] = [],
): readonly DecisionRisk[] {
  const risks: DecisionRisk[] = []
  if (mayBeForgotten) risks.push('expired-record')
  if (inLog !== undefined && inLog !== outcome) risks.push('against-log')
  return risks.filter((risk) => !confirmed.includes(risk))
}
