import type { Await, Awaited, Key, Released, ReplyAddress, Revision } from '@verdict/protocol'
import { type Claim, claimOf, holdersOf } from '../core/machine/coordination/claims.ts'
import { type StoredRecord, unsettledUnder } from '../core/machine/records.ts'
import type { LeaderContext } from './leader-context.ts'

/**
 * The maximum number of waiting clients over all keys. A request beyond the limit is dropped, and the client repeats
 * it.
 */
const maxWaiting = 20_000

/** A waiting client repeats its request at least every 5 s. It is removed if no request arrives for this long. */
const timeoutMs = 20_000

interface Waiting {
  readonly replyTo: ReplyAddress
  readonly isEarly: boolean
  readonly sinceMs: number
}

/** The delivery of the commits that the next holder of a key has to see (rule R21). */
export interface EarlierCommits {
  /** Returns the participants that have not applied the outcome of a record. */
  waitingFor(record: StoredRecord): readonly string[]
  /** Proposes the `settled` entry now, if it lists a commit under a key that is changing hands. */
  settleFor(isChangingHands: (key: Key) => boolean): void
}

/** Notifies clients when their claims hold their keys. The queues themselves are in the log. */
export class ClaimWaiters {
  readonly #context: LeaderContext
  readonly #commits: EarlierCommits
  readonly #waiting = new Map<Key, Map<Revision, Waiting>>()
  /** Keys whose next holder is waiting for every database to apply the earlier commits under the key (rule R21). */
  readonly #heldUp = new Set<Key>()
  /** For each key that clients wait for, the holding claims that may be ended early (`quick`). */
  readonly #quick = new Map<Key, readonly Claim[]>()
  #count = 0

  constructor(context: LeaderContext, commits: EarlierCommits) {
    this.#context = context
    this.#commits = commits
  }

  stop(): void {
    this.#waiting.clear()
  }

  /** Whether any client is waiting for databases to apply earlier commits. */
  get isHeldUp(): boolean {
    return this.#heldUp.size > 0
  }

  take({ place: key, token, now, early }: Await, replyTo: ReplyAddress): void {
    const { clock, afterLeadershipCheck } = this.#context
    const waiting = { replyTo, isEarly: early === true, sinceMs: clock.nowMs() }
    if (now || this.#stateOf(key, token, waiting.isEarly).is !== 'waiting') {
      afterLeadershipCheck(() => this.#reply(key, token, waiting))
      return
    }
    const waiters = this.#waiting.get(key) ?? new Map<Revision, Waiting>()
    if (!waiters.has(token)) {
      if (this.#count >= maxWaiting) return
      this.#count += 1
    }
    this.#waiting.set(key, waiters.set(token, waiting))
    this.#noteHolders(key)
  }

  /** Called when the queue of a key has changed. Replies to the clients whose claims now hold the key. */
  queueChanged(key: Key): void {
    const waiters = this.#waiting.get(key)
    if (waiters === undefined) return
    for (const { token } of holdersOf(this.#context.space, key)) {
      const waiter = waiters.get(token)
      if (waiter !== undefined && this.#stateOf(key, token, waiter.isEarly).is !== 'waiting')
        this.#reply(key, token, waiter)
    }
    this.#noteHolders(key)
  }

  /**
   * Called when claims have ended without being released. Replies to the clients that were waiting with those claims.
   */
  claimsLost(key: Key): void {
    const { space } = this.#context
    for (const [token, waiter] of this.#waiting.get(key) ?? []) {
      if (claimOf(space, key, token) === undefined) this.#reply(key, token, waiter)
    }
  }

  /**
   * Called before the release of these claims is proposed. If one of them holds its key, the `settled` entry goes
   * first, so that both entries share a flush and the next holder has nothing to wait for.
   */
  beforeRelease(claims: readonly Released[]): void {
    const { space } = this.#context
    this.#commits.settleFor((key) =>
      claims.some(({ place, token }) => place === key && holdersOf(space, key)[0]?.token === token),
    )
  }

  /** Called when a client has released a claim, and so is no longer waiting with it. */
  claimReleased(key: Key, token: Revision): void {
    this.#drop(key, token)
  }

  /** Removes clients that have stopped repeating their requests. */
  prune(): void {
    const goneMs = this.#context.clock.nowMs() - timeoutMs
    for (const [key, waiters] of this.#waiting) {
      for (const [token, { sinceMs }] of waiters) if (sinceMs < goneMs) this.#drop(key, token)
    }
  }

  /** The claims that may be ended early and hold a key for which other clients are waiting (rule R19). */
  get quickHolders(): readonly (readonly [Key, Claim])[] {
    return [...this.#quick].flatMap(([key, claims]) =>
      claims.filter(({ token }) => !this.#waiting.get(key)?.has(token)).map((claim) => [key, claim] as const),
    )
  }

  /** Updates `#quick` and `#heldUp`, which track what blocks the waiting clients of a key. */
  #noteHolders(key: Key): void {
    const { space } = this.#context
    const waiters = this.#waiting.get(key)
    const holders = waiters === undefined ? [] : holdersOf(space, key)
    const quick = holders.filter((holder) => holder.quick)
    if (quick.length > 0) this.#quick.set(key, quick)
    else this.#quick.delete(key)
    const [first] = holders
    const isHeldUp = first !== undefined && waiters?.has(first.token) && unsettledUnder(space, key) !== undefined
    if (isHeldUp) {
      this.#heldUp.add(key)
      this.#commits.settleFor((under) => under === key)
    } else this.#heldUp.delete(key)
  }

  #reply(key: Key, token: Revision, { replyTo, isEarly }: Pick<Waiting, 'replyTo' | 'isEarly'>): void {
    this.#drop(key, token)
    this.#context.publisher.reply(replyTo, {
      type: 'awaited',
      place: key,
      token,
      ...this.#stateOf(key, token, isEarly),
    })
  }

  #drop(key: Key, token: Revision): void {
    const waiters = this.#waiting.get(key)
    if (waiters?.delete(token)) this.#count -= 1
    if (waiters?.size !== 0) return
    this.#waiting.delete(key)
    this.#heldUp.delete(key)
    this.#quick.delete(key)
  }

  /**
   * Returns whether a claim holds its key. If the key has a single permit, the next claim holds it only once every
   * database has applied the earlier commits under the key (rule R21).
   */
  #stateOf(key: Key, token: Revision, isEarly: boolean): Pick<Awaited, 'is' | 'behind'> {
    const { space } = this.#context
    const claim = claimOf(space, key, token)
    if (claim === undefined) return { is: 'gone' }
    const holders = holdersOf(space, key)
    if (!holders.some((holder) => holder.token === token)) {
      const [first] = holders
      if (first === undefined) return { is: 'waiting' }
      const description = first.process === undefined ? first.owner : `${first.owner} (${first.process})`
      return {
        is: 'waiting',
        behind: `${first.session === claim.session ? 'this client itself' : description} holds it`,
      }
    }
    const unsettled = claim.permits === 1 && !isEarly ? unsettledUnder(space, key) : undefined
    if (unsettled === undefined) return { is: 'held' }
    const description = this.#commits.waitingFor(unsettled).join(', ')
    return { is: 'waiting', behind: `${description} has not applied ${unsettled.id} yet, which was committed under it` }
  }
}
