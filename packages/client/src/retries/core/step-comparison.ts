import type { Rows, SentStep, StepFacts, StepLog } from './step-log.ts'

/** A successful step of a lost attempt that the retry has not sent in time, or only in part. */
export interface SkippedStep<S extends StepFacts> {
  readonly lost: SentStep<S>
  /** The rows of the retry's own version of this read, if they are fewer. A cache may have served the others. */
  readonly part: Rows | undefined
  /** Whether timing or another path may be the reason, instead of a cache. */
  readonly mayBeReplaced: boolean
  /** Whether the lost attempt has got another result for the same read, which a cache may hold instead. */
  readonly hasOtherResult: boolean
  /** Returns the rows that the retry has read with other values in the same statement. */
  readonly freshRows: () => Rows
}

/** A read of the retry that no lost step equals. */
interface NewRead<S extends StepFacts> {
  readonly read: SentStep<S>
  readonly hasPartner: boolean
  /** The `sentAt` of the latest lost step that the retry had sent before it. */
  readonly reached: number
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
  readonly #newReads: NewRead<S>[] = []
  /** The `sentAt` of the latest lost step that has a partner, and of the latest one that may write. */
  readonly #reached = { step: 0, write: 0 }

  constructor(lost: StepLog<S>, retry: StepLog<S>) {
    this.lost = lost
    this.#retry = retry
    this.#unpaired = Map.groupBy(lost.steps, groupOf)
  }

  /** Whether the retry has sent every step in time, so that it can replace the lost attempt in later comparisons. */
  get isComplete(): boolean {
    return this.lost.steps.every((one) => this.#isInTime(one) && this.#partOf(one) === undefined)
  }

  /** Whether each write has a partner, even if it has failed. */
  get hasAllWrites(): boolean {
    return this.lost.steps.every((one) => one.step.kind !== 'write' || this.#partners.has(one))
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
    if (isRead && lost?.key !== again.key)
      this.#newReads.push({ read: again, hasPartner: lost !== undefined, reached: this.#reached.step })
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
    const { differsAt, mayDifferAt } = this.#firstDifferences()
    const mayReorder = this.lost.hasOverlapped || this.#retry.hasOverlapped
    const isMissing = (one: SentStep<S>): boolean =>
      one.rows !== undefined &&
      one.sentAt < (one.step.kind === 'read' ? differsAt : mayDifferAt) &&
      (!this.#isInTime(one) || this.#partOf(one) !== undefined)
    const missing = steps.filter(isMissing)
    const byKey = Map.groupBy(missing.length > 0 ? steps : [], ({ key }) => key)
    return missing.flatMap((lost) => {
      const isRead = lost.step.kind === 'read'
      const copies = isRead ? (byKey.get(lost.key) ?? []) : []
      // One fresh result serves all copies of a read that no write separates.
      if (copies.some((one) => one !== lost && this.#isInTime(one) && one.writesBefore === lost.writesBefore)) return []
      const inPlace = isRead ? this.#newReads.filter(({ reached }) => reached < lost.answeredAt) : []
      const alike = inPlace.filter(({ read }) => groupOf(read) === groupOf(lost))
      const hasNewRead = alike.length > 0 || inPlace.some(({ hasPartner }) => !hasPartner)
      return {
        lost,
        part: this.#partOf(lost),
        mayBeReplaced: hasNewRead || lost.sentAt > mayDifferAt || (mayReorder && this.#late.has(lost)),
        hasOtherResult: copies.some(({ rows }) => rows !== undefined && !areEqual(rows, lost.rows)),
        freshRows: () => alike.flatMap(({ read }) => read.rows ?? []),
      }
    })
  }

  #isInTime(lost: SentStep<S>): boolean {
    return this.#partners.has(lost) && !this.#late.has(lost)
  }

  #partOf(lost: SentStep<S>): Rows | undefined {
    const { key, rows = [] } = this.#partners.get(lost) ?? lost
    const hasFewerRows = rows.length > 0 && rows.length < (lost.rows?.length ?? 0)
    const isSmaller = hasFewerRows && countSeparators(key) < countSeparators(lost.key)
    return isSmaller && lost.step.kind === 'read' && !this.#late.has(lost) ? rows : undefined
  }

  /**
   * Returns when the lost attempt got the first result that differs in the retry. `mayDifferAt` also counts the values
   * that writes and functions return, which are often new ids or times.
   */
  #firstDifferences(): { readonly differsAt: number; readonly mayDifferAt: number } {
    let differsAt = this.lost.unseenFrom
    let mayDifferAt = differsAt
    for (const [lost, again] of this.#partners) {
      if (again.answeredAt === Infinity || areEqual(again.rows, lost.rows)) continue
      const part = this.#partOf(lost)
      if (part !== undefined && contains(lost.rows, part)) continue
      mayDifferAt = Math.min(mayDifferAt, lost.answeredAt)
      if (lost.step.kind === 'read' || again.rows?.[0] !== lost.rows?.[0])
        differsAt = Math.min(differsAt, lost.answeredAt)
    }
    return { differsAt, mayDifferAt }
  }
}

/**
 * Tells what a cache would hold for a skipped step.
 * @param now the result of the repeated read, if it could be repeated
 */
export function checkCached(skipped: SkippedStep<StepFacts>, now: Rows | undefined): 'current' | 'stale' | 'unknown' {
  const { lost, part, mayBeReplaced, hasOtherResult } = skipped
  const { rows = [] } = lost
  if (now === undefined) return (part ? contains(rows, part) : !mayBeReplaced) ? 'unknown' : 'current'
  const isSeen = contains([...rows, ...skipped.freshRows()], now) && now.length >= rows.length
  if (part !== undefined) return isSeen || !contains(now, part) ? 'current' : 'stale'
  if (areEqual(now, rows)) return hasOtherResult ? 'unknown' : 'current'
  if (!mayBeReplaced) return 'stale'
  return isSeen ? 'current' : 'unknown'
}

/** Measures the lists in a step's text and values. A batch gets shorter, whereas a new time or id keeps its length. */
function countSeparators(key: string): number {
  return key.split(/[,&]|%2C|\bor\b/i).length
}

function areEqual(one: Rows | undefined, other: Rows | undefined): boolean {
  return one?.length === other?.length && (one ?? []).every((row, index) => row === other?.[index])
}

function contains(all: Rows | undefined, some: Rows): boolean {
  const known = new Set(all)
  return some.every((row) => known.has(row))
}

/** Only the text before the first value counts, because a list of values may have any length. */
function groupOf({ participant, step }: SentStep<StepFacts>): string {
  return `${participant} ${step.kind} ${step.label.replace(/[$?…].*/s, '')}`
}
