/** An upper estimate of an entry's size excluding its command, in messages and in memory. */
export const entryOverheadBytes = 24

export function plus(index: LogIndex, count: number): LogIndex {
  return (index + count) as LogIndex
}

export function entryBytes(entry: Entry): number {
  return entry.command.length + entryOverheadBytes
}

/** The id of a replica. Ids are never reused: a replica that has lost its disk needs a new id. */
export type ReplicaId = string & { readonly __brand: 'ReplicaId' }

/** A leader's term. Terms start at 0 and only increase. */
export type Term = number & { readonly __brand: 'Term' }

/** A position in the log. The first entry has index 1; 0 is before the log. */
export type LogIndex = number & { readonly __brand: 'LogIndex' }

/**
 * An entry of the log. A `noop` entry starts a leader's term (Raft dissertation, section 6.4). A `members` entry
 * contains the membership that applies from that entry on (section 4.1), encoded by `encodeMembership`.
 */
export interface Entry {
  readonly term: Term
  readonly index: LogIndex
  readonly kind: 'command' | 'noop' | 'members'
  readonly command: Uint8Array
  /** Paxos: the term in which the entry was first proposed, if a later leader has proposed it again. */
  readonly origin?: Term
}

/** Returns the term in which an entry was first proposed. With Raft it is the entry's term. */
export function originOf({ term, origin }: Entry): Term {
  return origin ?? term
}

/**
 * The state that a replica must have on disk before it sends any message in a term (Raft paper, figure 2: persistent
 * state).
 */
export interface HardState {
  readonly term: Term
  readonly votedFor: ReplicaId | undefined
}

/** An algorithm by which the replicas of a group agree on the log. */
export type ConsensusName = 'raft' | 'paxos'
