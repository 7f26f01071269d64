import { pause } from '../abort-signal.ts'
import type { ClientContext, Group } from '../requests/group.ts'
import { type HeldClaim, Session } from './session.ts'

/**
 * How long a closing client waits for the log to record its releases, which other processes are waiting for. It is long
 * enough for a leader election.
 */
const releaseTimeoutMs = 5_000

/** Manages a client's session. It creates the session on first use, and a new one if the previous session has ended. */
export class SessionManager {
  readonly context: ClientContext
  readonly group: Group
  /** Keeps the process alive until the returned function is called. */
  readonly keepProcessAlive: () => () => void
  /** How many loops wait for the next value of a watch. */
  watchers = 0
  readonly #ttlMs: number
  readonly #closing = new AbortController()
  /** Releases that the log has not recorded yet. */
  readonly #releases = new Set<Promise<void>>()
  #current: Session | undefined
  #creating: Promise<Session> | undefined

  constructor(context: ClientContext, group: Group, ttlMs: number, keepAlive: () => () => void) {
    this.context = context
    this.group = group
    this.keepProcessAlive = keepAlive
    this.#ttlMs = ttlMs
  }

  /** Aborted when the client is closed. */
  get closing(): AbortSignal {
    return this.#closing.signal
  }

  /** Keeps the process alive until the work has ended. */
  async keepAliveDuring<T>(work: () => Promise<T>): Promise<T> {
    const release = this.keepProcessAlive()
    try {
      return await work()
    } finally {
      release()
    }
  }

  /** Releases a claim, and keeps the process alive until the log has recorded that. */
  async releaseClaim({ session, key, token }: HeldClaim): Promise<void> {
    await session.release(key, token, (recorded) => {
      this.#releases.add(recorded)
      void this.keepAliveDuring(() => recorded).finally(() => this.#releases.delete(recorded))
    })
  }

  /** The current session, unless it has ended. */
  get live(): Session | undefined {
    return this.#current?.isOver() === false ? this.#current : undefined
  }

  /** Whether the client holds or waits for a claim, or a loop waits for a watch. */
  get isInUse(): boolean {
    return this.watchers > 0 || this.live?.hasClaims === true
  }

  /**
   * Asks the group which claims still exist, so that the signals of lost leases abort before the caller sees its error.
   */
  async checkClaims(): Promise<void> {
    await this.keepAliveDuring(async () => await this.live?.keepAlive()).catch(() => undefined)
  }

  async current(): Promise<Session> {
    const { live } = this
    if (live !== undefined) return live
    this.#creating ??= this.#create().finally(() => {
      this.#creating = undefined
    })
    return await this.#creating
  }

  async #create(): Promise<Session> {
    const previous = this.#current
    try {
      this.#current = await Session.create(this.context, this.group, this.#ttlMs, this.closing)
      return this.#current
    } finally {
      previous?.endAtGroup().catch(() => undefined)
    }
  }

  /** Ends the session, and all claims with it. */
  async close(reason: Error): Promise<void> {
    const allRecorded = new AbortController()
    void Promise.all(this.#releases).then(() => allRecorded.abort())
    await pause(this.context.world.clock, releaseTimeoutMs, allRecorded.signal)
    this.#closing.abort(reason)
    await this.#current?.end('this client was closed').catch(() => undefined)
  }
}
