import type { Await, Awaited, Key, ReplyAddress, Revision } from '@verdict/protocol'
import { type Claim, claimOf, holdersOf } from '../core/machine/coordination/claims.ts'
import { type StoredRecord, unsettledUnder } from '../core/machine/records.ts'
import type { LeaderContext } from './leader-context.ts'

/** Waiting clients, for all keys. A request beyond this gets no reply: the client repeats it, and gets one then. */
const maxWaiting = 20_000

/** A waiting client repeats its request every 5 s at most. After this time without one it is removed. */
const timeoutMs = 20_000

interface Waiting {
  readonly replyTo: ReplyAddress
  readonly isEarly: boolean
  readonly sinceMs: number
}

/** Notifies clients when their claims hold their keys. The queues themselves are in the log. */
export class ClaimWaiters {
  readonly #context: LeaderContext
  readonly #waitingFor: (record: StoredRecord) => readonly string[]
  readonly #waiting = new Map<Key, Map<Revision, Waiting>>()
  /** Keys whose next holder waits until every database has applied what was committed under them before (rule R21). */
  readonly #heldUp = new Set<Key>()
  /** Claims that hold a key which clients wait for, and that may be ended early. */
  readonly #quick = new Map<Key, readonly Claim[]>()
  #count = 0

  constructor(context: LeaderContext, waitingFor: (record: StoredRecord) => readonly string[]) {
    this.#context = context
    this.#waitingFor = waitingFor
  }

  stop(): void {
    this.#waiting.clear()
  }

  /** Whether a client waits until databases have applied earlier commits. */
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

  /** The queue of a key has changed: the clients whose claims hold it now get a reply. */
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

  /** Claims have ended without a release: clients that wait for one get a reply. */
  claimsLost(key: Key): void {
    const { space } = this.#context
    for (const [token, waiter] of this.#waiting.get(key) ?? []) {
      if (claimOf(space, key, token) === undefined) this.#reply(key, token, waiter)
    }
  }

  /** A client has released a claim, so it no longer waits for it. */
  claimReleased(key: Key, token: Revision): void {
    this.#drop(key, token)
  }

  /** Removes clients that have stopped to repeat their requests. */
  prune(): void {
    const goneMs = this.#context.clock.nowMs() - timeoutMs
    for (const [key, waiters] of this.#waiting) {
      for (const [token, { sinceMs }] of waiters) if (sinceMs < goneMs) this.#drop(key, token)
    }
  }

  /** Claims that hold a key which other clients wait for, and that may be ended early (rule R19). */
  get quickHolders(): readonly (readonly [Key, Claim])[] {
    return [...this.#quick].flatMap(([key, claims]) =>
      claims.filter(({ token }) => !this.#waiting.get(key)?.has(token)).map((claim) => [key, claim] as const),
    )
  }

  /** Updates which claims and commits hold up the waiting clients of a key. */
  #noteHolders(key: Key): void {
    const { space } = this.#context
    const waiters = this.#waiting.get(key)
    const holders = waiters === undefined ? [] : holdersOf(space, key)
    const quick = holders.filter((holder) => holder.quick)
    if (quick.length > 0) this.#quick.set(key, quick)
    else this.#quick.delete(key)
    const [first] = holders
    const isHeldUp = first !== undefined && waiters?.has(first.token) && unsettledUnder(space, key) !== undefined
    if (isHeldUp) this.#heldUp.add(key)
    else this.#heldUp.delete(key)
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
   * Whether a claim holds its key. With one permit the next claim does so only when every database has applied what was committed under the key
   * before (rule R21).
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
    const description = this.#waitingFor(unsettled).join(', ')
    return { is: 'waiting', behind: `${description} has not applied ${unsettled.id} yet, which was committed under it` }
  }
}
