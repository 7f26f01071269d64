import type { TransactionId } from '@verdict/protocol'
import type { CoordinatorSettings } from './settings.ts'

export type BatchLimits = Pick<Required<CoordinatorSettings>, 'maxBatchMs' | 'minBatchOthers' | 'batchOverdueFactor'>

/** Determines until when decisions are held, so that others can join their batch (rule R37). It does no I/O. */
export class BatchWindow {
  readonly #limits: BatchLimits
  /** The pending commits that are worth waiting for, and since when they collect votes, oldest first. */
  readonly #expected = new Map<TransactionId, number>()
  #closesAtMs: number | undefined

  constructor(limits: BatchLimits) {
    this.#limits = limits
  }

  /** Undefined while the window is closed, which means that no decision is held. */
  get closesAtMs(): number | undefined {
    return this.#closesAtMs
  }

  expect(id: TransactionId, nowMs: number): void {
    this.#expected.set(id, nowMs)
  }

  forget(id: TransactionId): void {
    this.#expected.delete(id)
  }

  /**
   * Notes that a commit needs no more votes. That may open or close the window, but never extends it.
   * @param isBacklogged further requests of its owner are waiting. Their votes have usually arrived already, so they
   *   would never be expected, and a busy leader would write the smallest batches.
   */
  collected(id: TransactionId, nowMs: number, isBacklogged = false): void {
    const { maxBatchMs, minBatchOthers, batchOverdueFactor } = this.#limits
    const votesMs = nowMs - (this.#expected.get(id) ?? nowMs)
    this.forget(id)
    for (const [other, sinceMs] of this.#expected) {
      if (nowMs - sinceMs <= batchOverdueFactor * Math.max(votesMs, maxBatchMs)) break
      this.forget(other)
    }
    const openMs = isBacklogged ? maxBatchMs : Math.min(votesMs, maxBatchMs)
    if ((isBacklogged || this.#expected.size >= minBatchOthers) && openMs > 0) this.#closesAtMs ??= nowMs + openMs
    else if (this.#expected.size === 0) this.close()
  }

  close(): void {
    this.#closesAtMs = undefined
  }
}
