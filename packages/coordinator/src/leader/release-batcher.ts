import type { Released, ReplyAddress, Revision } from '@verdict/protocol'
import type { Timer } from '@verdict/runtime'
import { sleep } from '@verdict/runtime/internal'
import { claimOf, claimsOf } from '../core/machine/coordination/claims.ts'
import type { LeaderContext } from './leader-context.ts'

/** Claims that one entry ends, unless one session has more: applying it must take milliseconds only. */
export const maxEndedAtOnce = 1_024

/** How long a release waits for another entry to share a flush with, if no client waits for the key. */
const timeoutMs = 5

interface Waiting {
  readonly session: Revision
  readonly replyTo: ReplyAddress
}

/**
 * Gathers released claims into one entry. Clients do not wait for it, because later requests of theirs follow it in the log. So a lock that is taken
 * and released costs the client one entry, and a release shares a flush with the next claim. If this leader fails before, the client repeats the
 * release at the next one. While the log stalls, clients repeat their releases: those of a thousand locks become a few entries, not one each.
 */
export class ReleaseBatcher {
  readonly #context: LeaderContext
  readonly #end: (claims: readonly Released[]) => Promise<unknown>
  #due: Released[] = []
  #waiting: Waiting[] = []
  #timer: Timer | undefined
  /** Resolves when no release is on its way into the log. */
  #recorded: Promise<unknown> | undefined

  /** @param end ends claims by an entry of the log */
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

  /** Calls `work` once the state contains all releases: a client that has released a claim, or knows of the release, must not find the claim again. */
  afterRecording(work: () => void): void {
    this.record()
    if (this.#recorded === undefined) work()
    else void this.#recorded.then(work)
  }

  /** Proposes the end of these claims until the log accepts it. Until then no client gets the state of their keys. */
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
