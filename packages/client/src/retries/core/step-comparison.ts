import type { SentStep, StepLog } from './step-log.ts'

/** How a retry differs from one lost attempt. The times are those of the lost attempt. */
export interface Comparison {
  /** The reads and writes of the lost attempt that the retry has not sent in time. */
  readonly skipped: readonly SentStep[]
  /** When the first input arrived that may differ in the retry, and so may explain another path. */
  readonly differsAt: number
  /** When the latest read or write was sent that the retry has sent too. */
  readonly reachedAt: number
}

/** Pairs the steps of a retry with those of a lost attempt. `../DESIGN.md` has the rules. */
export function compareSteps(lost: StepLog, retry: StepLog): Comparison {
  const unpaired = Map.groupBy(lost.steps, groupOf)
  const paired = new Set<SentStep>()
  let differsAt = lost.unseenFrom
  let reachedAt = 0
  let wroteAt = 0
  for (const again of retry.steps) {
    const candidates = unpaired.get(groupOf(again)) ?? []
    const isInTime = (one: SentStep, at: number): boolean => one.kind !== 'read' || one.answeredAt > at
    // A step with other values, such as a random id, stands in for one with the same label.
    const partner =
      candidates.find((one) => one.key === again.key && isInTime(one, wroteAt)) ??
      candidates.find((one) => one.size <= again.size && isInTime(one, reachedAt))
    if (partner === undefined) continue
    candidates.splice(candidates.indexOf(partner), 1)
    paired.add(partner)
    if (again.result === undefined || again.result !== partner.result)
      differsAt = Math.min(differsAt, partner.answeredAt)
    if (again.kind !== 'other') reachedAt = Math.max(reachedAt, partner.sentAt)
    if (again.kind === 'write') wroteAt = Math.max(wroteAt, partner.sentAt)
  }
  return { skipped: lost.steps.filter((one) => one.kind !== 'other' && !paired.has(one)), differsAt, reachedAt }
}

/**
 * Returns the first step that the retry has skipped without cause.
 * @param isCutShort whether the retry may not have reached every step, or its log may lack the last ones
 */
export function findSkipped(lost: StepLog, retry: StepLog, isCutShort: boolean): SentStep | undefined {
  const { skipped, differsAt, reachedAt } = compareSteps(lost, retry)
  return skipped.find(({ sentAt }) => sentAt < differsAt && (!isCutShort || sentAt < reachedAt))
}

/**
 * Only the text before the first value counts, because a list of values may have any length. A long word with a digit
 * is a value too, such as the random name of a temporary table.
 */
function groupOf({ participant, kind, label }: SentStep): string {
  return `${participant} ${kind} ${label.replace(/(?:[$?…]|\b(?=\w*\d)\w{8}).*/s, '')}`
}
