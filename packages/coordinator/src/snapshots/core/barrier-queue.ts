import {
  type OwnerName,
  ownerOf,
  type ParticipantName,
  type ReplyAddress,
  type Token,
  type TransactionId,
} from '@verdict/protocol'
import { type Held, type Hold, longestPauseMs, maxBarrierMs } from '@verdict/protocol/internal'
import { BoundedMap } from '@verdict/runtime/internal'

/**
 * After a barrier, the next one waits this many times as long as it stood. Commits are therefore held for at most a
 * fifth of the time.
 */
const restFactor = 4

/** A client repeats its request every 300 ms. After this time without one it has died, and loses its place. */
const abandonedMs = 1_000

/** Requests of one owner that may wait. A client sends one at a time. */
export const maxQueuedPerOwner = 128

/** Owners and lifted snapshots that are remembered. */
const maxRemembered = 1_024

/** What the queue needs to know of the leader. */
export interface BarrierView {
  /** One of these participants that has not acknowledged a commit which is at least this old. */
  readonly lagging: (participants: ReadonlySet<ParticipantName>, minAgeMs: number) => ParticipantName | undefined
  readonly newToken: () => Token
}

export type BarrierEffect =
  | {
      readonly kind: 'reply'
      readonly replyTo: ReplyAddress
      readonly id: TransactionId
      readonly answer: Held['answer']
    }
  /** The barrier has ended, so the commits that it held are proposed. */
  | { readonly kind: 'release' }

interface Request {
  readonly id: TransactionId
  readonly participants: ReadonlySet<ParticipantName>
  /** How long its barrier may stand. */
  readonly limitMs: number
  replyTo: ReplyAddress
  repeatedAtMs: number
}

interface Barrier {
  readonly request: Request
  readonly token: Token
  readonly sinceMs: number
  /** Whether the client has been sent the token. */
  isDrained: boolean
}

function endOf({ request, sinceMs }: Barrier): number {
  return sinceMs + request.limitMs
}

/**
 * Decides which snapshot has the barrier of a group, and for how long. Owners take turns, and each owner's requests are
 * served in order. It does no I/O.
 */
export class BarrierQueue {
  readonly #view: BarrierView
  /** In order of arrival. */
  readonly #waiting = new Map<TransactionId, Request>()
  readonly #servedAtMs = new BoundedMap<OwnerName, number>(maxRemembered)
  /** A late copy of their requests must not hold writers up again. */
  readonly #lifted = new BoundedMap<TransactionId, true>(maxRemembered)
  #barrier: Barrier | undefined
  #restsUntilMs = -Infinity

  constructor(view: BarrierView) {
    this.#view = view
  }

  /** The participants at which commits are held now. */
  get held(): ReadonlySet<ParticipantName> | undefined {
    return this.#barrier?.request.participants
  }

  /** Whether a barrier waits for acknowledgements. */
  get isDraining(): boolean {
    return this.#barrier?.isDrained === false
  }

  /**
   * When to call `advance` at the latest. Requests that wait for a lagging participant are checked when they are
   * repeated.
   */
  wakeAtMs(nowMs: number): number | undefined {
    if (this.#barrier !== undefined) return endOf(this.#barrier)
    return this.#waiting.size > 0 && this.#restsUntilMs > nowMs ? this.#restsUntilMs : undefined
  }

  /** Queues a request, or notes that it was repeated. Returns undefined if its owner has too many. */
  hold(
    { id, participants, maxPauseMs = maxBarrierMs }: Hold,
    replyTo: ReplyAddress,
    nowMs: number,
  ): readonly BarrierEffect[] | undefined {
    if (this.#lifted.has(id)) return []
    if (this.#barrier?.request.id === id) {
      Object.assign(this.#barrier.request, { replyTo, repeatedAtMs: nowMs })
      this.#barrier.isDrained = false // the reply may have been lost
      return this.advance(nowMs)
    }
    const isNew = !this.#waiting.has(id)
    if (
      isNew &&
      [...this.#waiting.keys()].filter((other) => ownerOf(other) === ownerOf(id)).length >= maxQueuedPerOwner
    )
      return undefined
    const limitMs = Math.min(maxPauseMs, longestPauseMs)
    const request = { id, participants: new Set(participants), limitMs, replyTo, repeatedAtMs: nowMs }
    this.#waiting.set(id, request)
    const effects = this.advance(nowMs)
    return this.#waiting.has(id) ? [...effects, this.#queued(request)] : effects
  }

  /**
   * Ends the barrier or the wait of a snapshot. `heldMs` is set only if the barrier with this token has stood until
   * now.
   */
  lift(
    id: TransactionId,
    token: Token | undefined,
    nowMs: number,
  ): { readonly heldMs: number | undefined; readonly effects: readonly BarrierEffect[] } {
    this.#waiting.delete(id)
    this.#lifted.set(id, true)
    const barrier = this.#barrier
    if (barrier?.request.id !== id) return { heldMs: undefined, effects: [] }
    const heldMs = barrier.token === token ? Math.round(nowMs - barrier.sinceMs) : undefined
    return { heldMs, effects: this.#end(barrier, nowMs) }
  }

  /** Ends a barrier whose time is over, raises the next one, and replies once earlier commits are acknowledged. */
  advance(nowMs: number): readonly BarrierEffect[] {
    const expired = this.#barrier !== undefined && nowMs >= endOf(this.#barrier) ? this.#barrier : undefined
    if (expired !== undefined) {
      if (!expired.isDrained) this.#waiting.set(expired.request.id, expired.request)
      return this.#end(expired, nowMs)
    }
    this.#barrier ??= this.#raiseNext(nowMs)
    if (this.#barrier?.isDrained !== false) return []
    const { request, token } = this.#barrier
    if (this.#view.lagging(request.participants, 0) !== undefined) return []
    this.#barrier.isDrained = true
    return [{ kind: 'reply', replyTo: request.replyTo, id: request.id, answer: { kind: 'held', token } }]
  }

  #raiseNext(nowMs: number): Barrier | undefined {
    for (const { id, repeatedAtMs } of this.#waiting.values())
      if (nowMs - repeatedAtMs > abandonedMs) this.#waiting.delete(id)
    if (nowMs < this.#restsUntilMs) return undefined
    const servedAtMs = ({ id }: Request): number => this.#servedAtMs.get(ownerOf(id)) ?? -Number.MAX_VALUE
    // A barrier for a participant that is down would only delay writers.
    const request = [...this.#waiting.values()]
      .toSorted((one, other) => servedAtMs(one) - servedAtMs(other))
      .find(({ participants, limitMs }) => this.#view.lagging(participants, limitMs) === undefined)
    if (request === undefined) return undefined
    this.#waiting.delete(request.id)
    this.#servedAtMs.set(ownerOf(request.id), nowMs)
    return { request, token: this.#view.newToken(), sinceMs: nowMs, isDrained: false }
  }

  #end({ request, sinceMs }: Barrier, nowMs: number): readonly BarrierEffect[] {
    this.#barrier = undefined
    this.#restsUntilMs = nowMs + Math.max(1, restFactor * Math.min(request.limitMs, nowMs - sinceMs))
    return [{ kind: 'release' }]
  }

  #queued({ id, participants, limitMs, replyTo }: Request): BarrierEffect {
    const lagging = this.#view.lagging(participants, limitMs)
    const why =
      lagging === undefined
        ? 'the group was opening other snapshots, or its commits were too slow'
        : `${lagging} has not applied a committed transaction`
    return { kind: 'reply', replyTo, id, answer: { kind: 'queued', why } }
  }
}
