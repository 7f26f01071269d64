import type { Reason } from '@verdict/protocol'
import { destroyAfter, within } from '../connection/deadline.ts'

export const endTimeoutMs = 30_000 // if server and standby take longer, recovery finds the result later

/**
 * How long after its budget the server ends a branch, in case the instance is paused or its host has vanished. Usually
 * the participant ends it in time.
 */
export const silenceGraceMs = 1_000

export interface Refused {
  readonly kind: 'refused'
  readonly reason: Reason
}

/** How a branch may end: as requested (`K`), or otherwise. */
export type Ended<K extends string> = { readonly kind: K | 'read-only' | 'exists' | 'busy' | 'expired' } | Refused

/** The session of a branch that ends. */
export interface EndingSession {
  /** Accepts no more statements of the operation. */
  close(): void
  /** Closes the connection at once. Its pending statements fail. */
  destroy(): void
  /** Gives the connection back. */
  release(): void
}

/**
 * Ends a branch exactly once, and within a time limit. The session first stops accepting the operation's statements.
 * The connection returns to its pool only after the final command has finished or failed.
 */
export class BranchEnd {
  readonly #session: EndingSession
  #ending: Promise<unknown> | undefined
  #inspection: Promise<unknown> | undefined

  constructor(session: EndingSession) {
    this.#session = session
  }

  /** Runs a query before the end, with the same time limit. The query may end the branch itself. */
  inspect<T>(query: () => Promise<T>): Promise<T> {
    const result = within(endTimeoutMs, this.#session, query)
    this.#inspection = result.catch(() => undefined)
    return result
  }

  /** Ends the branch by running `work`, which prepares, commits or rolls back. */
  by<T>(work: () => Promise<T>): Promise<T> {
    if (this.#ending !== undefined) throw new Error('broken invariant: a branch ends once')
    this.#session.close()
    const ending = this.#runAndRelease(work)
    this.#ending = ending
    return ending
  }

  async #runAndRelease<T>(work: () => Promise<T>): Promise<T> {
    const deadline = destroyAfter(endTimeoutMs, this.#session)
    try {
      return await work()
    } finally {
      deadline.cancel()
      this.#session.release()
    }
  }

  /** Ends the branch by running `undo`, unless it is already ending. Resolves when the branch has ended. */
  async rollback(undo: () => Promise<void>): Promise<void> {
    this.#session.close()
    // Without an inspection the rollback is sent at once, while the span of the call is open.
    if (this.#inspection !== undefined) await this.#inspection
    await (this.#ending ?? this.by(undo))
  }
}
