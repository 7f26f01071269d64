import { AsyncResource } from 'node:async_hooks'

/**
 * Delays all statements of a connection just before they reach the driver. They keep their order, so the code above
 * sees only a slow network.
 */
export class SendQueue {
  readonly #waits = new Set<Promise<void>>()
  readonly #delayed: (() => void)[] = []

  get isPaused(): boolean {
    return this.#waits.size > 0
  }

  /**
   * Delays statements until this wait and all others have resolved.
   * @param onFailure is called if the wait rejects. The queue then stays paused until `flush`.
   */
  pauseUntil(wait: Promise<void>, onFailure: (error: Error) => void): void {
    this.#waits.add(wait)
    wait.then(() => {
      if (this.#waits.delete(wait) && !this.isPaused) this.flush()
    }, onFailure)
  }

  /** Calls `send` now or after the pause, in the caller's asynchronous context. `send` must not throw. */
  run<T>(send: () => Promise<T>): Promise<T> {
    if (!this.isPaused) return send()
    return new Promise((resolve) => this.#delayed.push(AsyncResource.bind(() => resolve(send()))))
  }

  /** Ends the pause at once. */
  flush(): void {
    this.#waits.clear()
    for (const send of this.#delayed.splice(0)) send()
  }
}
