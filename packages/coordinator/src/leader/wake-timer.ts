import type { Clock, Timer } from '@verdict/runtime'

/** One timer for many tasks: it fires at the earliest requested time, once. */
export class WakeTimer {
  readonly #clock: Clock
  readonly #wake: () => void
  #timer: Timer | undefined
  #atMs = Number.POSITIVE_INFINITY
  #stopped = false

  constructor(clock: Clock, ring: () => void) {
    this.#clock = clock
    this.#wake = ring
  }

  /** Fires at this monotonic time, or earlier if an earlier time was requested. `undefined` changes nothing. */
  setAt(atMs: number | undefined): void {
    if (atMs === undefined || atMs >= this.#atMs || this.#stopped) return
    this.#timer?.cancel()
    this.#atMs = atMs
    this.#timer = this.#clock.after(Math.max(0, atMs - this.#clock.nowMs()), () => {
      this.#atMs = Number.POSITIVE_INFINITY
      if (!this.#stopped) this.#wake()
    })
  }

  /** Withdraws the times that were requested so far. */
  cancel(): void {
    this.#timer?.cancel()
    this.#atMs = Number.POSITIVE_INFINITY
  }

  /** The timer never fires again. */
  stop(): void {
    this.#stopped = true
    this.#timer?.cancel()
  }
}
