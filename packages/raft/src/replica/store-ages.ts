import type { Ages } from '../core/leader/codec.ts'
import type { HeartbeatReply } from '../core/leader/message.ts'
import type { LogIndex, ReplicaId, Term } from '../core/log/entry.ts'
import { StoreError } from '../core/log/errors.ts'
import type { LogStore } from '../store/store.ts'

/**
 * A message that only carries store ages. Followers send each other nothing else, but have to know each other's age when the leader dies.
 * Term 0 makes every version read the ages and ignore the rest.
 */
export const greeting: HeartbeatReply = {
  kind: 'heartbeatReply',
  term: 0 as Term,
  round: 0,
  sentIndex: 0 as LogIndex,
  receivedIndex: 0 as LogIndex,
  matchIndex: 0 as LogIndex,
}

/** One of so many greetings is sent to all replicas. The others are sent only to replicas that have not confirmed this store's age yet. */
export const greetingsPerRound = 10

/**
 * Most replicas whose age is stored: far more than a group has. Any process that may publish can invent ids, so former members and unknown
 * ids are replaced by members.
 */
const maxRemembered = 64

/**
 * Detects stores that are older copies, or were emptied: they have lost votes and entries that other replicas rely on. A store's age grows
 * with each promise, and is on disk before it is sent. Other replicas store the highest age that they have received. If a store reports a
 * lower one, it has lost data. A copy that lacks nothing known to a living replica is not detected.
 */
export class StoreAges {
  readonly #store: Pick<LogStore, 'starts'>
  readonly #id: ReplicaId
  readonly #members: () => readonly ReplicaId[]
  readonly #peerAges: Map<ReplicaId, number>
  /** The age of this store that each other replica last confirmed. */
  readonly #knownTo = new Map<ReplicaId, number>()
  /** Replicas that were refused and not accepted since, with the number of rounds. */
  readonly #refused = new Map<ReplicaId, number>()
  #hasUnwrittenAges = false

  /** @param members returns the present other members */
  constructor(store: Pick<LogStore, 'starts' | 'peerStarts'>, id: ReplicaId, members: () => readonly ReplicaId[]) {
    this.#store = store
    this.#id = id
    this.#members = members
    this.#peerAges = new Map(store.peerStarts)
  }

  /** Returns the ages for a message to this replica. */
  forPeer(to: ReplicaId): Ages {
    return { own: this.#store.starts, seen: this.#peerAges.get(to) ?? 0 }
  }

  /**
   * Whether to accept a message: not if it is older than its sender's last promise, or comes from an outdated store.
   * @throws StoreError `outdated` when the sender knows this store at a higher age.
   */
  admits(from: ReplicaId, { own, seen }: Ages): boolean {
    const { starts } = this.#store
    if (seen > starts) throw outdated(this.#id, starts, from, seen)
    const known = this.#peerAges.get(from) ?? 0
    if (own < known) {
      if (!this.#refused.has(from)) this.#refused.set(from, 0)
      return false
    }
    this.#refused.delete(from)
    if (own > known && (known > 0 || this.#hasRoomFor(from))) {
      this.#peerAges.set(from, own)
      this.#hasUnwrittenAges = true
    }
    if (this.#peerAges.has(from)) this.#knownTo.set(from, seen)
    return true
  }

  #hasRoomFor(from: ReplicaId): boolean {
    if (this.#peerAges.size < maxRemembered) return true
    const members = this.#members()
    const stranger = members.includes(from) && [...this.#peerAges.keys()].find((id) => !members.includes(id))
    return stranger ? this.#peerAges.delete(stranger) : false
  }

  /** Whether this replica has confirmed the present age of this store. */
  isKnownTo(peer: ReplicaId): boolean {
    return this.#knownTo.get(peer) === this.#store.starts
  }

  /**
   * Ends a round of greetings. Returns each replica once that was refused, and not accepted during a whole round. A healthy replica with
   * one late message would have been accepted.
   */
  outdatedAfterRound(): readonly ReplicaId[] {
    for (const [peer, rounds] of this.#refused) this.#refused.set(peer, rounds + 1)
    return [...this.#refused].filter(([, rounds]) => rounds === 2).map(([peer]) => peer)
  }

  /** Whether received ages are not written yet. */
  get isBehind(): boolean {
    return this.#hasUnwrittenAges
  }

  /** Returns all ages for the next write, if any has changed. */
  takeChangedAges(): ReadonlyMap<ReplicaId, number> | undefined {
    if (!this.#hasUnwrittenAges) return undefined
    this.#hasUnwrittenAges = false
    return new Map(this.#peerAges)
  }
}

function outdated(id: ReplicaId, own: number, from: ReplicaId, seen: number): StoreError {
  return new StoreError(
    'outdated',
    `The store of ${id} has the age ${own}, but ${from} has already seen it at age ${seen}. The store is older than its promises, for example because a ` +
      `backup was restored or the volume was emptied. Do not start it again: add an empty replica under a new id, and remove ${id}.`,
  )
}
