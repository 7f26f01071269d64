import type { Key, Revision, Viewed } from '@verdict/protocol'
import { emitWarning, messageOf } from '@verdict/protocol/internal'
import { anySignal, pause } from '../abort-signal.ts'
import { readKey, requestKey } from './read-key.ts'
import type { SessionManager } from './session-manager.ts'

/**
 * A value that is kept up to date until you dispose of the watch. `for await` yields the current value first and then later values. A slow reader skips
 * intermediate values.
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

/** What a watch shows of a key. */
export interface View<T> {
  readonly value: T
  /** Two views with the same fingerprint have the same value. */
  readonly fingerprint: string
}

/** Pause after a request that could not be sent. */
const pauseMs = 1_000

/** Long-polls a key, from its first view on. If a value cannot be decoded, the process is warned once, and the watch keeps the value before it. */
export class KeyWatch<T> implements Watch<T> {
  readonly #sessions: SessionManager
  readonly #key: Key
  readonly #read: (viewed: Viewed) => Promise<View<T>>
  readonly #end = new AbortController()
  readonly #signal: AbortSignal
  #view: View<T>
  /** Counts the views that were shown. */
  #turn = 1
  #turned = Promise.withResolvers<void>()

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
    void this.#follow(version).finally(ended.dispose)
  }

  get current(): T {
    return this.#view.value
  }

  [Symbol.dispose](): void {
    this.#end.abort()
  }

  [Symbol.asyncIterator](): AsyncIterator<T> {
    let shown = 0
    return {
      next: async () => {
        const release = this.#sessions.keepProcessAlive()
        this.#sessions.watchers += 1
        try {
          while (shown === this.#turn && !this.#signal.aborted) await this.#turned.promise
        } finally {
          this.#sessions.watchers -= 1
          release()
        }
        if (this.#signal.aborted) return { done: true, value: undefined }
        shown = this.#turn
        return { done: false, value: this.#view.value }
      },
    }
  }

  async #follow(from: Revision): Promise<void> {
    const { context, group } = this.#sessions
    let known = from
    while (!this.#signal.aborted) {
      try {
        const viewed = await requestKey(context, group, this.#key, { known, signal: this.#signal })
        if (viewed === undefined) continue
        known = viewed.version
        await this.#take(viewed)
      } catch {
        // The client has too many open requests: the watch retries later.
        await pause(context.world.clock, pauseMs, this.#signal)
      }
    }
    this.#turned.resolve()
  }

  async #take(viewed: Viewed): Promise<void> {
    try {
      const next = await this.#read(viewed)
      if (next.fingerprint !== this.#view.fingerprint) this.#show(next)
    } catch (error) {
      const why = messageOf(error)
      emitWarning(`${why} The watch keeps the previous value.`, { code: 'VERDICT_UNREADABLE_VALUE' })
    }
  }

  #show(next: View<T>): void {
    this.#view = next
    this.#turn += 1
    this.#turned.resolve()
    this.#turned = Promise.withResolvers()
  }
}
