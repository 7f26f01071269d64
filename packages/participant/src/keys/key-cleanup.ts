import type { Clock, Timer } from '@verdict/runtime'
import { inRootContext } from '@verdict/runtime/internal'

/** The most keys that one statement deletes. */
export const keysPerBatch = 1_000

/** The pause after a full batch leaves the database to other work, and still allows thousands of keys a second. */
const backlogPauseMs = 100
const usualPauseMs = 60_000

/** Deletes expired idempotency keys (rule K7). It begins at the first key, so an instance without keys pays nothing. */
export class KeyCleanup {
  readonly #clock: Clock
  readonly #deleteExpired: (limit: number) => Promise<number> | undefined
  readonly #onError: (error: unknown) => void
  #timer: Timer | undefined
  #isStopped = false

  constructor(
    clock: Clock,
    deleteExpired: (limit: number) => Promise<number> | undefined,
    onError: (error: unknown) => void,
  ) {
    this.#clock = clock
    this.#deleteExpired = deleteExpired
    this.#onError = onError
  }

  /** Idempotent. */
  start(): void {
    if (this.#timer === undefined) inRootContext(() => this.#plan(backlogPauseMs))
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  #plan(pauseMs: number): void {
    if (!this.#isStopped) this.#timer = this.#clock.after(pauseMs, () => void this.#deleteBatch())
  }

  async #deleteBatch(): Promise<void> {
    const count = await this.#deleteExpired(keysPerBatch)?.catch((error: unknown) => {
      if (!this.#isStopped) this.#onError(error)
    })
    this.#plan(count === keysPerBatch ? backlogPauseMs : usualPauseMs)
  }
}
