/** Takes work that must be done when a command ends. */
export type Cleanup = Pick<CleanupStack, 'defer'>

/** Replaces `AsyncDisposableStack`, which Node 22 lacks. */
export class CleanupStack {
  readonly #steps: (() => Promise<void>)[] = []

  defer(step: () => Promise<void>): void {
    this.#steps.push(step)
  }

  /** Runs all steps in reverse order, even if one fails. */
  async [Symbol.asyncDispose](): Promise<void> {
    try {
      await this.#steps.pop()?.()
    } finally {
      if (this.#steps.length > 0) await this[Symbol.asyncDispose]()
    }
  }
}
