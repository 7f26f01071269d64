import type { Clock, Timer } from '@verdict/runtime'

/** A timer that can be moved. It fires once, at the time that was set last. */
export class WakeTimer {
  readonly #clock: Clock
  readonly #wake: () => void
  #armed: { readonly atMs: number; readonly timer: Timer } | undefined

  constructor(clock: Clock, wake: () => void) {
    this.#clock = clock
    this.#wake = wake
  }

  /** Fires at this monotonic time, and not at an earlier set one. `undefined` is never. */
  setTo(atMs: number | undefined): void {
    if (this.#armed?.atMs === atMs) return
    this.cancel()
    if (atMs === undefined) return
    const timer = this.#clock.after(Math.max(0, atMs - this.#clock.nowMs()), () => {
      this.#armed = undefined
      this.#wake()
    })
    this.#armed = { atMs, timer }
  }

  cancel(): void {
    this.#armed?.timer.cancel()
    this.#armed = undefined
  }
}
