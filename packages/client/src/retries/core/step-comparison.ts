import type { SentStep, StepFacts, StepLog } from './step-log.ts'

/** A successful step of a lost attempt that the retry has not sent in time. */
export interface SkippedStep<S extends StepFacts> {
  readonly lost: SentStep<S>
  /** Whether the retry has sent the read later, and timing instead of a cache may be the reason. */
  readonly mayBeReordered: boolean
  /** Whether the lost attempt has got another result for the same read, which a cache may hold instead. */
  readonly hasOtherResult: boolean
}

/** Pairs the steps of a retry, while it sends them, with those of one lost attempt. */
export class StepComparison<S extends StepFacts> {
  readonly lost: StepLog<S>
  readonly #retry: StepLog<S>
  /** The lost steps that have no partner yet, by `groupOf`. */
  readonly #unpaired: Map<string, SentStep<S>[]>
  readonly #partners = new Map<SentStep<S>, SentStep<S>>()
  /** Reads whose partner came only after a step that may have used their result. */
  readonly #late = new Set<SentStep<S>>()
  /** The `sentAt` of the latest lost step that has a partner, and of the latest one that may write. */
  readonly #reached = { step: 0, write: 0 }

  constructor(lost: StepLog<S>, retry: StepLog<S>) {
    this.lost = lost
    this.#retry = retry
    this.#unpaired = Map.groupBy(lost.steps, groupOf)
  }

  /** Whether the retry has sent every step in time, so that it can replace the lost attempt in later comparisons. */
  get isComplete(): boolean {
    return this.#partners.size === this.lost.steps.length && this.#late.size === 0
  }

  /** Finds the partner of a step. One with other values, such as a random id, stands in for one with the same label. */
  pair(again: SentStep<S>): void {
    const candidates = this.#unpaired.get(groupOf(again)) ?? []
    const isRead = again.step.kind === 'read'
    const isAhead = ({ answeredAt }: SentStep<S>, reached: number): boolean => !isRead || answeredAt > reached
    const equal = candidates.filter(({ key }) => key === again.key)
    const inTime =
      equal.find((one) => isAhead(one, this.#reached.write)) ??
      candidates.find((one) => isAhead(one, this.#reached.step))
    const lost = inTime ?? equal[0] ?? candidates[0]
    if (lost === undefined) return
    candidates.splice(candidates.indexOf(lost), 1)
    this.#partners.set(lost, again)
    if (inTime === undefined) this.#late.add(lost)
    this.#reached.step = Math.max(this.#reached.step, lost.sentAt)
    if (!isRead) this.#reached.write = Math.max(this.#reached.write, lost.sentAt)
  }

  /** Returns the steps that are missing so far, except those after a result that may explain another path. */
  skipped(): readonly SkippedStep<S>[] {
    const { steps } = this.lost
    const isInTime = (one: SentStep<S>): boolean => this.#partners.has(one) && !this.#late.has(one)
    const differsAt = this.#firstDifference()
    const mayReorder = this.lost.hasOverlapped || this.#retry.hasOverlapped
    const missing = steps.filter((one) => one.digest !== undefined && one.sentAt < differsAt && !isInTime(one))
    const byKey = Map.groupBy(missing.length > 0 ? steps : [], ({ key }) => key)
    return missing.flatMap((lost) => {
      const copies = lost.step.kind === 'read' ? (byKey.get(lost.key) ?? []) : []
      // One fresh result serves all copies of a read that no write separates.
      if (copies.some((copy) => isInTime(copy) && copy.writesBefore === lost.writesBefore)) return []
      const hasOtherResult = copies.some(({ digest }) => digest !== undefined && digest !== lost.digest)
      return { lost, mayBeReordered: mayReorder && this.#late.has(lost), hasOtherResult }
    })
  }

  /** Returns when the lost attempt got the first result that is, or may be, different in the retry. */
  #firstDifference(): number {
    let at = this.lost.unseenFrom
    for (const [lost, again] of this.#partners)
      if (again.answeredAt < Infinity && again.digest !== lost.digest) at = Math.min(at, lost.answeredAt)
    return at
  }
}

function groupOf({ participant, step }: SentStep<StepFacts>): string {
  return `${participant} ${step.kind} ${step.label}`
}
