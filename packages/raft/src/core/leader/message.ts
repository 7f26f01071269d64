import type { Entry, LogIndex, Term } from '../log/entry.ts'
import type { SpaceValues, StateImageHeader } from '../log/state-image.ts'

/** Requests a pre-vote. Neither side changes its term or vote (dissertation, section 9.6). */
export interface RequestPreVote {
  readonly kind: 'requestPreVote'
  /** The term of the intended election: one more than the sender's. */
  readonly term: Term
  readonly lastIndex: LogIndex
  readonly lastTerm: Term
}

export interface PreVoteReply {
  readonly kind: 'preVoteReply'
  /** If granted, the requested term; if refused, the term of the replica that refuses. */
  readonly term: Term
  readonly granted: boolean
}

export interface RequestVote {
  readonly kind: 'requestVote'
  readonly term: Term
  readonly lastIndex: LogIndex
  readonly lastTerm: Term
  /**
   * The leader itself requested this election, so replicas that are still in contact with that leader may vote, too
   * (dissertation, section 4.2.3).
   */
  readonly isTransfer: boolean
}

/**
 * Also sent along with the refusal of a pre-vote, if the sender has a more complete log and knows no leader. Earlier
 * versions ignore it then.
 */
export interface VoteReply {
  readonly kind: 'voteReply'
  readonly term: Term
  readonly granted: boolean
}

/** Consecutive entries that directly follow the position `prevIndex`, `prevTerm`. */
export interface Append {
  readonly kind: 'append'
  readonly term: Term
  readonly prevIndex: LogIndex
  readonly prevTerm: Term
  readonly entries: readonly Entry[]
  readonly commitIndex: LogIndex
}

export interface AppendReply {
  readonly kind: 'appendReply'
  readonly term: Term
  /**
   * The sender has received the leader's log up to this index, flushed or not. These entries need not be sent again.
   */
  readonly receivedIndex: LogIndex
  /** The sender has the leader's log on disk up to this index. Only this index counts towards a majority. */
  readonly matchIndex: LogIndex
}

/**
 * Reports that the sender's log has a different entry at `prevIndex`, or none. It is the reply to an append or to
 * `missingEntries`. A replica also uses it to request `missingEntries`.
 */
export interface AppendRefusal {
  readonly kind: 'appendRefusal'
  readonly term: Term
  /** `prevIndex` of the refused append. */
  readonly prevIndex: LogIndex
  /** The last earlier position that may match, according to its term. */
  readonly hintIndex: LogIndex
  readonly hintTerm: Term
}

/**
 * Entries for a replica that was refused a pre-vote because its log is behind. They directly follow the position
 * `prevIndex`, `prevTerm`.
 */
export interface MissingEntries {
  readonly kind: 'missingEntries'
  readonly term: Term
  readonly prevIndex: LogIndex
  readonly prevTerm: Term
  readonly entries: readonly Entry[]
}

export interface Heartbeat {
  readonly kind: 'heartbeat'
  readonly term: Term
  readonly commitIndex: LogIndex
  /** Number of the leadership check that this heartbeat belongs to (dissertation, section 6.4). */
  readonly round: number
  /** Index of the last entry that the leader has sent to this follower. */
  readonly sentIndex: LogIndex
  /** The index up to which this follower has acknowledged to this leader that it has the log on disk. */
  readonly matchIndex: LogIndex
}

/**
 * A heartbeat that announces a pause: the next one may come `restMs` later. A follower that replies to it extends its
 * election timeout by that time.
 */
export interface Rest extends Omit<Heartbeat, 'kind'> {
  readonly kind: 'rest'
  readonly restMs: number
}

/**
 * The reply to a heartbeat. A follower also sends it unprompted, with round 0, to find out whether the leader's process
 * is still running.
 */
export interface HeartbeatReply {
  readonly kind: 'heartbeatReply'
  readonly term: Term
  readonly round: number
  /** As in the heartbeat. */
  readonly sentIndex: LogIndex
  /** The sender has received the leader's log up to this index, flushed or not. */
  readonly receivedIndex: LogIndex
  /** The sender has the leader's log on disk up to this index. */
  readonly matchIndex: LogIndex
}

/** Requests an immediate election without pre-votes (dissertation, section 3.10). */
export interface TimeoutNow {
  readonly kind: 'timeoutNow'
  readonly term: Term
}

/** Values of a state image that directly follow those up to `after` (Raft paper, figure 13). */
export interface StateImageChunk {
  readonly kind: 'snapshotChunk'
  readonly term: Term
  readonly header: StateImageHeader
  /** The last key of the previous chunk, or empty for the first chunk. */
  readonly after: string
  readonly values: SpaceValues
  /** Checksum over all values of the state image up to the last of these. */
  readonly checksum: number
  /** Whether this is the last chunk. */
  readonly done: boolean
}

/**
 * Reports the part of a state image that is on the sender's disk. Once the state image is installed, an `appendReply`
 * follows.
 */
export interface StateImageReply {
  readonly kind: 'snapshotReply'
  readonly term: Term
  readonly index: LogIndex
  readonly snapshotTerm: Term
  /** The last key on disk; empty when the state image has to start again. */
  readonly position: string
  /** The checksum over all values up to `position`. */
  readonly checksum: number
}

/**
 * Paxos: asks the receiver to promise a proposal number, and to send a page of the entries that it has accepted (Paxos
 * Made Simple, section 2.2, phase 1a).
 */
export interface Prepare {
  readonly kind: 'prepare'
  readonly term: Term
  /**
   * The index of the page's first entry. The first request starts at the first entry that the sender does not know to
   * be committed. An index above `pingBase` makes the request a ping.
   */
  readonly from: LogIndex
  /** As in `RequestVote`. */
  readonly isTransfer: boolean
}

/**
 * Paxos: promises the proposal number, and carries the accepted entries that directly follow `prevIndex` (phase 1b).
 */
export interface PromisePage {
  readonly kind: 'promise'
  readonly term: Term
  readonly prevIndex: LogIndex
  /** The term of each entry is the proposal number under which the sender accepted it. */
  readonly entries: readonly Entry[]
  /** Entries up to here are known to be committed. */
  readonly commitIndex: LogIndex
  /** The sender has no further entries. */
  readonly done: boolean
}

export type Message =
  | RequestPreVote
  | PreVoteReply
  | RequestVote
  | VoteReply
  | Append
  | AppendReply
  | AppendRefusal
  | Heartbeat
  | Rest
  | HeartbeatReply
  | TimeoutNow
  | StateImageChunk
  | StateImageReply
  | Prepare
  | PromisePage
  | MissingEntries
