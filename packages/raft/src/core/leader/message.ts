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
   * The leader itself requested this election, so replicas that are still in contact with that leader may vote, too (dissertation, section
   * 4.2.3).
   */
  readonly isTransfer: boolean
}

/** Also follows the refusal of a pre-vote, if the sender has a better log and knows no leader. Earlier versions ignore that. */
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
  /** Up to here the sender has received the leader's log, flushed or not. These entries need not be sent again. */
  readonly receivedIndex: LogIndex
  /** Up to here the sender's disk has the leader's log. This counts for majorities. */
  readonly matchIndex: LogIndex
}

/**
 * The sender's log has another entry at `prevIndex`, or none. Replies to an append or to `missingEntries`. A replica also requests
 * `missingEntries` with it, because earlier versions that do not lead ignore it.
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

/** Entries for a replica that was refused a pre-vote for its log. They directly follow the position `prevIndex`, `prevTerm`. */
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
  /** Up to here this follower has acknowledged to this leader that its disk has the log. */
  readonly matchIndex: LogIndex
}

/** A heartbeat that announces quiescence: the next one may come `restMs` later, and a follower that replies to it extends its election time-out by as much. */
export interface Rest extends Omit<Heartbeat, 'kind'> {
  readonly kind: 'rest'
  readonly restMs: number
}

/** Reply to a heartbeat. With round 0 a follower sends it unasked, to find out whether the leader's process is there. */
export interface HeartbeatReply {
  readonly kind: 'heartbeatReply'
  readonly term: Term
  readonly round: number
  /** As in the heartbeat. */
  readonly sentIndex: LogIndex
  /** Up to here the sender has received the leader's log, flushed or not. */
  readonly receivedIndex: LogIndex
  /** Up to here the sender's disk has the leader's log. */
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
  /** The last key of the chunk before; empty for the first chunk. */
  readonly after: string
  readonly values: SpaceValues
  /** Checksum over all values of the state image up to the last of these. */
  readonly checksum: number
  /** No values follow these. */
  readonly done: boolean
}

/** Reports the part of a state image that is on the sender's disk. Once the state image is installed, an `appendReply` follows. */
export interface StateImageReply {
  readonly kind: 'snapshotReply'
  readonly term: Term
  readonly index: LogIndex
  readonly snapshotTerm: Term
  /** The last key on disk; empty when the state image has to start again. */
  readonly position: string
  /** Checksum over all values up to there. */
  readonly checksum: number
}

/** Paxos: requests the promise of a number, and a page of what the receiver has accepted (Paxos Made Simple, section 2.2, phase 1a). */
export interface Prepare {
  readonly kind: 'prepare'
  readonly term: Term
  /** The first entry of the page. At first, the first one that the sender does not know to be committed. An index above `pingBase` makes the request a ping. */
  readonly from: LogIndex
  /** As in `RequestVote`. */
  readonly isTransfer: boolean
}

/** Paxos: promises the number, and sends accepted entries that directly follow `prevIndex` (phase 1b). */
export interface PromisePage {
  readonly kind: 'promise'
  readonly term: Term
  readonly prevIndex: LogIndex
  /** Each with the number under which the sender has accepted it. */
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
