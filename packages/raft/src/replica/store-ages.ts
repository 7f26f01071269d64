import type { Ages } from '../core/leader/codec.ts'
import type { HeartbeatReply } from '../core/leader/message.ts'
import type { LogIndex, ReplicaId, Term } from '../core/log/entry.ts'
import { StoreError } from '../core/log/errors.ts'
import type { LogStore } from '../store/store.ts'

/**
 * A message that carries only store ages. Followers send each other nothing else, but must know each other's age when
 * the leader dies. Because its term is 0, every version reads the ages and ignores the rest.
 */
export const greeting: HeartbeatReply = {
  kind: 'heartbeatReply',
  term: 0 as Term,
  round: 0,
  sentIndex: 0 as LogIndex,
  receivedIndex: 0 as LogIndex,
  matchIndex: 0 as LogIndex,
}

/**
 * The number of greetings in a round. The last one goes to all replicas, and the others only to replicas that have not
 * yet confirmed this store's age.
 */
export const greetingsPerRound = 10

/**
 * The maximum number of replicas whose age is stored, which is far more than a group has. Any process that may publish
 * can invent ids, so at the limit a current member evicts a former member or an unknown id.
 */
const maxRemembered = 64

/**
 * Detects stores that are older copies or were emptied, and have therefore lost votes and entries that other replicas
 * rely on.
 *
 * A store's age is a counter that grows with each promise, and is written to disk before it is sent. Other replicas
 * store the highest age that they have received, so a store that reports a lower one has lost data. A copy is not
 * detected if it lacks nothing that a running replica knows about.
 */
export class StoreAges {
  readonly #store: Pick<LogStore, 'starts'>
  readonly #id: ReplicaId
  readonly #members: () => readonly ReplicaId[]
  readonly #peerAges: Map<ReplicaId, number>
  /** The age of this store that each other replica last confirmed. */
  readonly #knownTo = new Map<ReplicaId, number>()
  /**
   * Replicas whose last message was rejected as outdated, with the number of rounds that have ended since the
   * rejections began.
   */
  readonly #refused = new Map<ReplicaId, number>()
  #hasUnwrittenAges = false

  /** @param members returns the other current members */
  constructor(store: Pick<LogStore, 'starts' | 'peerStarts'>, id: ReplicaId, members: () => readonly ReplicaId[]) {
    this.#store = store
    this.#id = id
    this.#members = members
    this.#peerAges = new Map(store.peerStarts)
  }

  /** Returns the ages to include in a message to the replica `to`. */
  forPeer(to: ReplicaId): Ages {
    return { own: this.#store.starts, seen: this.#peerAges.get(to) ?? 0 }
  }

  /**
   * Whether to accept a message. It is rejected if it predates its sender's last known promise, or comes from an
   * outdated store.
   * @throws StoreError `outdated` if the sender has seen this store at a higher age.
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

  /** Whether `peer` has confirmed the current age of this store. */
  isKnownTo(peer: ReplicaId): boolean {
    return this.#knownTo.get(peer) === this.#store.starts
  }

  /**
   * Ends a round of greetings, and returns the replicas whose messages were all rejected as outdated for a whole round.
   * Each is returned only once. A healthy replica with one late message is not returned, because its next message is
   * accepted.
   */
  outdatedAfterRound(): readonly ReplicaId[] {
    for (const [peer, rounds] of this.#refused) this.#refused.set(peer, rounds + 1)
    return [...this.#refused].filter(([, rounds]) => rounds === 2).map(([peer]) => peer)
  }

  /** Whether some received ages have not been written yet. */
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
