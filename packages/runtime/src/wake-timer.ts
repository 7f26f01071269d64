import type { Clock, Timer } from './world.ts'

/** A timer that can be moved. It fires once, and can then be set again. */
export class WakeTimer {
  readonly #clock: Pick<Clock, 'after' | 'nowMs'>
  readonly #wake: () => void
  #armed: { readonly atMs: number; readonly timer: Timer } | undefined
  #isStopped = false

  constructor(clock: Pick<Clock, 'after' | 'nowMs'>, wake: () => void) {
    this.#clock = clock
    this.#wake = wake
  }

  /** Fires at this monotonic time, and not at an earlier set one. `undefined` is never. */
  setTo(atMs: number | undefined): void {
    if (this.#armed?.atMs === atMs || this.#isStopped) return
    this.cancel()
    if (atMs === undefined) return
    const timer = this.#clock.after(Math.max(0, atMs - this.#clock.nowMs()), () => {
      this.#armed = undefined
      if (!this.#isStopped) this.#wake()
    })
    this.#armed = { atMs, timer }
  }

  /**
   * Fires at this monotonic time, unless an earlier one is set, so that many tasks can share the timer. `undefined`
   * changes nothing.
   */
  setNoLaterThan(atMs: number | undefined): void {
    if (atMs === undefined || atMs >= (this.#armed?.atMs ?? Number.POSITIVE_INFINITY)) return
    this.setTo(atMs)
  }

  /** Withdraws the time that is set. */
  cancel(): void {
    this.#armed?.timer.cancel()
    this.#armed = undefined
  }

  /** The timer never fires again. */
  stop(): void {
    this.#isStopped = true
    this.cancel()
  }
}
