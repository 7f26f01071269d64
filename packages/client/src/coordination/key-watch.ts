import type { Key, Revision, Viewed } from '@verdict/protocol'
import { emitWarning, messageOf } from '@verdict/protocol/internal'
import { anySignal, pause } from '../abort-signal.ts'
import { readKey, requestKey } from './read-key.ts'
import type { SessionManager } from './session-manager.ts'

/**
 * A value that is kept up to date until you dispose of the watch. `for await` yields the current value first and then
 * later values. A slow reader skips intermediate values.
 */
export interface Watch<T> extends AsyncIterable<T>, Disposable {
  /** The current value. */
  readonly current: T
}

/** Options for reading or watching a value. */
export interface WatchOptions {
  /**
   * Cancels the request, or stops the watch and any loops over it.
   * @default none
   */
  readonly signal?: AbortSignal
}

/** The decoded state of a key. */
export interface View<T> {
  readonly value: T
  /** Two views with the same fingerprint have the same value. */
  readonly fingerprint: string
}

/** Pause after a request that could not be sent. */
const pauseMs = 1_000

/**
 * Keeps the value of a key up to date by long polling. If a new value cannot be decoded, the watch emits one warning
 * and keeps the previous value.
 */
export class KeyWatch<T> implements Watch<T> {
  readonly #sessions: SessionManager
  readonly #key: Key
  readonly #read: (viewed: Viewed) => Promise<View<T>>
  readonly #end = new AbortController()
  readonly #signal: AbortSignal
  #view: View<T>
  /** Increases with each new view, so that iterators can detect a change. */
  #generation = 1
  #changed = Promise.withResolvers<void>()

  /**
   * Reads the key, and watches it from then on.
   * @throws as `readKey` and `read`
   */
  static async start<T>(
    sessions: SessionManager,
    key: Key,
    read: (viewed: Viewed) => Promise<View<T>>,
    options: WatchOptions,
  ): Promise<KeyWatch<T>> {
    const viewed = await readKey(sessions, key, 'watch', options)
    return new KeyWatch(sessions, key, read, await read(viewed), viewed.version, options.signal)
  }

  private constructor(
    sessions: SessionManager,
    key: Key,
    read: (viewed: Viewed) => Promise<View<T>>,
    view: View<T>,
    version: Revision,
    signal: AbortSignal | undefined,
  ) {
    this.#sessions = sessions
    this.#key = key
    this.#read = read
    this.#view = view
    const ended = anySignal(this.#end.signal, sessions.closing, signal)
    this.#signal = ended.signal
    void this.#poll(version).finally(ended.dispose)
  }

  get current(): T {
    return this.#view.value
  }

  [Symbol.dispose](): void {
    this.#end.abort()
  }

  [Symbol.asyncIterator](): AsyncIterator<T> {
    let seenGeneration = 0
    return {
      next: async () => {
        const release = this.#sessions.keepProcessAlive()
        this.#sessions.watchers += 1
        try {
          while (seenGeneration === this.#generation && !this.#signal.aborted) await this.#changed.promise
        } finally {
          this.#sessions.watchers -= 1
          release()
        }
        if (this.#signal.aborted) return { done: true, value: undefined }
        seenGeneration = this.#generation
        return { done: false, value: this.#view.value }
      },
    }
  }

  async #poll(from: Revision): Promise<void> {
    const { context, group } = this.#sessions
    let known = from
    while (!this.#signal.aborted) {
      try {
        const viewed = await requestKey(context, group, this.#key, { known, signal: this.#signal })
        if (viewed === undefined) continue
        known = viewed.version
        await this.#handleReply(viewed)
      } catch {
        // The client has too many open requests: the watch retries later.
        await pause(context.world.clock, pauseMs, this.#signal)
      }
    }
    this.#changed.resolve()
  }

  async #handleReply(viewed: Viewed): Promise<void> {
    try {
      const next = await this.#read(viewed)
      if (next.fingerprint !== this.#view.fingerprint) this.#publish(next)
    } catch (error) {
      const why = messageOf(error)
      emitWarning(`${why} The watch keeps the previous value.`, { code: 'VERDICT_UNREADABLE_VALUE' })
    }
  }

  #publish(next: View<T>): void {
    this.#view = next
    this.#generation += 1
    this.#changed.resolve()
    this.#changed = Promise.withResolvers()
  }
}
