import type { Released, ReplyAddress, Revision } from '@verdict/protocol'
import type { Timer } from '@verdict/runtime'
import { sleep } from '@verdict/runtime/internal'
import { claimOf, claimsOf } from '../core/machine/coordination/claims.ts'
import type { LeaderContext } from './leader-context.ts'

/**
 * The maximum number of claims that one entry ends, unless a single session has more. Applying an entry must take only
 * milliseconds.
 */
export const maxEndedAtOnce = 1_024

/** How long a release waits for another entry to share a flush with, if no client waits for the key. */
const timeoutMs = 5

interface Waiting {
  readonly session: Revision
  readonly replyTo: ReplyAddress
}

/**
 * Batches released claims into one log entry.
 *
 * Clients do not wait for that entry, because their later requests follow it in the log. So taking and releasing a lock
 * costs a client the time of one entry, and a release shares its disk flush with the next claim. If this leader fails
 * first, the client repeats the release at the next leader. Clients also repeat their releases while the log is
 * stalled, and batching turns those of a thousand locks into a few entries.
 */
export class ReleaseBatcher {
  readonly #context: LeaderContext
  readonly #end: (claims: readonly Released[]) => Promise<unknown>
  #due: Released[] = []
  #waiting: Waiting[] = []
  #timer: Timer | undefined
  /** Resolves once all proposed releases have been applied. Undefined if none is in progress. */
  #recorded: Promise<unknown> | undefined

  /** @param end proposes the log entry that ends the claims */
  constructor(context: LeaderContext, end: (claims: readonly Released[]) => Promise<unknown>) {
    this.#context = context
    this.#end = end
  }

  stop(): void {
    this.#timer?.cancel()
  }

  take(session: Revision, releases: readonly Released[], replyTo: ReplyAddress): void {
    const { clock, space, afterLeadershipCheck } = this.#context
    const ofSession = releases.filter(({ place: key, token }) => claimOf(space, key, token)?.session === session)
    if (ofSession.length === 0) {
      afterLeadershipCheck(() => this.#replyDone({ session, replyTo }))
      return
    }
    this.#due.push(...ofSession)
    this.#waiting.push({ session, replyTo })
    const isAwaited = ofSession.some(({ place: key }) => claimsOf(space, key, 2).length > 1)
    if (isAwaited || this.#due.length >= maxEndedAtOnce) this.record()
    else this.#timer ??= clock.after(timeoutMs, () => this.record())
  }

  /** Proposes the pending releases, so that they precede every later proposal. */
  record(): void {
    if (this.#due.length === 0) return
    this.#timer?.cancel()
    this.#timer = undefined
    const claims = this.#due
    const waiting = this.#waiting
    this.#due = []
    this.#waiting = []
    const recorded = this.#endInLog(claims).then((isRecorded) => {
      // Without a reply the client repeats the release at the next leader.
      if (isRecorded) for (const waiter of waiting) this.#replyDone(waiter)
    })
    const before = this.#recorded
    const all = Promise.all([before, recorded]).then(() => {
      if (this.#recorded === all) this.#recorded = undefined
    })
    this.#recorded = all
  }

  /**
   * Calls `work` once all releases have been applied. A client that has released a claim, or knows of the release, must
   * not see the claim again.
   */
  afterRecording(work: () => void): void {
    this.record()
    if (this.#recorded === undefined) work()
    else void this.#recorded.then(work)
  }

  /**
   * Proposes the end of these claims, and retries until the log accepts it. Until then, no client is sent the state of
   * their keys.
   */
  async #endInLog(claims: readonly Released[]): Promise<boolean> {
    while (!this.#context.isStopped) {
      try {
        await this.#end(claims)
        return true
      } catch {
        await sleep(this.#context.clock, timeoutMs)
      }
    }
    return false
  }

  #replyDone({ session, replyTo }: Waiting): void {
    this.#context.publisher.reply(replyTo, { type: 'stayed', session, isOver: false, released: true })
  }
}
