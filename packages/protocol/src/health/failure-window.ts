import { z } from 'zod'
import { note } from '../model/decision-record.ts'
import { index, label, objectOf } from '../model/schema.ts'

/** How far back the counts for operators reach. */
export const historyMs: number = 15 * 60_000

/** Counts are kept in slots of this length. */
const slotMs = 5_000

/** A share is computed from at least this much time. */
const minWindowMs = 10_000
/** A share is computed from at least this many samples, if there are so many. */
const minSamples = 20

/** Failure codes that one slot distinguishes. Failures with further codes are only counted. */
const maxCodes = 8

/** A kind of failure, with the message of its latest occurrence. */
export interface FailureCause {
  readonly code: string
  readonly message: string
  readonly retryable: boolean
}

/** How many of the latest branches or transactions have failed. Business refusals count in `total` only. */
export interface RecentFailures {
  readonly total: number
  readonly failed: number
  /** The most frequent cause. Absent if nothing has failed. */
  readonly cause?: FailureCause
  /** The time since the latest failure. Absent if nothing has failed. */
  readonly quietMs?: number
}

export const failureCause: z.ZodType<FailureCause> = objectOf<FailureCause>()({
  code: label(),
  message: note,
  retryable: z.boolean(),
})

export const recentFailuresFields: {
  readonly [Name in keyof RecentFailures]-?: z.ZodType<Required<RecentFailures>[Name]>
} = {
  total: index,
  failed: index,
  cause: z.exactOptional(failureCause),
  quietMs: z.exactOptional(index),
}

export const recentFailures: z.ZodType<RecentFailures> = z.object(recentFailuresFields)

interface Slot {
  readonly startMs: number
  total: number
  failed: number
  failedAtMs?: number
  causes?: Map<string, { readonly cause: FailureCause; readonly count: number }>
}

/**
 * Computes the share of recent failures. The window adapts to the traffic: it covers 10 seconds of a busy service, so
 * that a repair shows quickly, and up to 15 minutes of a quiet one, so that rare requests that all fail are noticed
 * too.
 */
export class FailureWindow {
  /** The oldest comes first. */
  readonly #slots: Slot[] = []

  /** Counts samples. With a `cause` they are failures. */
  add(nowMs: number, count: number, cause?: FailureCause): void {
    const slot = this.#slotAt(nowMs)
    slot.total += count
    if (cause === undefined) return
    slot.failed += count
    slot.failedAtMs = nowMs
    slot.causes ??= new Map()
    const before = slot.causes.get(cause.code)
    if (before !== undefined || slot.causes.size < maxCodes)
      slot.causes.set(cause.code, { cause, count: count + (before?.count ?? 0) })
  }

  read(nowMs: number): RecentFailures {
    const window: Slot[] = []
    let total = 0
    let failed = 0
    for (const slot of this.#slots.toReversed()) {
      const ageMs = nowMs - slot.startMs - slotMs
      const isEnough = total >= minSamples || (total > 0 && failed === 0)
      if (ageMs >= historyMs || (ageMs >= minWindowMs && isEnough)) break
      window.push(slot)
      total += slot.total
      failed += slot.failed
    }
    const cause = mostFrequentCause(window)
    const failedAtMs = window.find((slot) => slot.failedAtMs !== undefined)?.failedAtMs ?? nowMs
    return { total, failed, ...(cause && { cause, quietMs: Math.round(nowMs - failedAtMs) }) }
  }

  #slotAt(nowMs: number): Slot {
    const last = this.#slots.at(-1)
    if (last !== undefined && nowMs - last.startMs < slotMs) return last
    const slot = { startMs: nowMs, total: 0, failed: 0 }
    if (this.#slots.push(slot) > historyMs / slotMs) this.#slots.shift()
    return slot
  }
}

/** @param slots the newest first */
function mostFrequentCause(slots: readonly Slot[]): FailureCause | undefined {
  const sums = new Map<string, { readonly cause: FailureCause; readonly count: number }>()
  for (const { causes = [] } of slots)
    for (const [code, { cause, count }] of causes) {
      const newer = sums.get(code)
      sums.set(code, { cause: newer?.cause ?? cause, count: count + (newer?.count ?? 0) })
    }
  return [...sums.values()].toSorted((one, other) => other.count - one.count)[0]?.cause
}
