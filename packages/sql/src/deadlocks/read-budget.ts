import { timers } from '@verdict/runtime'

/**
 * The part of the time in which the server may be listing its locks. A list can be slow, for example if each branch
 * locks many partitions.
 */
const maxShare = 0.25

/** The share of this much idle time is saved up, so that the few reads that confirm a deadlock need no pause. */
const maxSavedMs = 1_000

/** Limits the time that an instance spends on reading lock waits, by a pause after slow reads. */
export class ReadBudget {
  readonly #nowMs: () => number
  #nextReadAtMs = Number.NEGATIVE_INFINITY

  constructor(nowMs: () => number = timers.nowMs) {
    this.#nowMs = nowMs
  }

  /** How long the next read has to wait. */
  get pauseMs(): number {
    return Math.max(0, this.#nextReadAtMs - this.#nowMs())
  }

  /** Resolves when the next read may begin. It does not keep the process alive. */
  async pause(): Promise<void> {
    const { pauseMs } = this
    if (pauseMs > 0) await new Promise((resolve) => timers.setTimeout(resolve, pauseMs).unref())
  }

  /** Runs a read and counts its duration, also if it fails. */
  async spend<T>(read: () => Promise<T>): Promise<T> {
    const beganAtMs = this.#nowMs()
    try {
      return await read()
    } finally {
      this.#nextReadAtMs = Math.max(this.#nextReadAtMs, beganAtMs - maxSavedMs) + (this.#nowMs() - beganAtMs) / maxShare
    }
  }
}
