/** Delays what a connection sends, and keeps its order. To the senders, the delay looks like a slow network. */
export class SendGate {
  readonly #failed = Promise.withResolvers<never>()
  /** Resolves when all waits so far have ended. */
  #opened: Promise<unknown> = Promise.resolve()
  /** The number of waits and delayed messages. A failed one stays counted, so that nothing can overtake it. */
  #pending = 0
  #failure: { readonly error: unknown } | undefined

  /** Whether a message can be sent at once. */
  get isOpen(): boolean {
    return this.#pending === 0
  }

  /** Delays later messages until `wait` resolves. If it rejects, they all fail with its error. */
  holdUntil(wait: Promise<void>): void {
    this.#opened = Promise.race([this.#failed.promise, Promise.all([this.#opened, wait])])
    this.pass(async () => undefined).catch((error: unknown) => this.fail(error))
  }

  /** Calls `send` after the waits so far, in the async context of this call. */
  pass<T>(send: () => Promise<T>): Promise<T> {
    this.#pending += 1
    return this.#opened.then(() => {
      if (this.#failure) throw this.#failure.error
      this.#pending -= 1
      return send()
    })
  }

  /** Rejects the delayed messages and all later ones. */
  fail(error: unknown): void {
    this.#failure ??= { error }
    this.#failed.reject(error)
  }

  /** Whether this error means that a message was never sent. */
  hasFailedWith(error: unknown): boolean {
    return this.#failure !== undefined && this.#failure.error === error
  }
}
