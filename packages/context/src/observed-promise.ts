/** A promise that knows whether code waits for it. */
export class ObservedPromise<T> extends Promise<T> {
  isSeen = false
  onSeen: (() => void) | undefined

  static override get [Symbol.species](): PromiseConstructor {
    return Promise
  }

  /** `await` calls this method. */
  override then<A = T, B = never>(
    onValue?: ((value: T) => A | PromiseLike<A>) | null,
    onError?: ((reason: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    this.isSeen = true
    this.onSeen?.()
    return super.then(onValue, onError)
  }
}
