import type { LogIndex, ReplicaId, Term } from '../log/entry.ts'
import type { Effect } from './effect.ts'
import { bytesOf } from './log.ts'
import { createFollower, type Leader, leaderOf, type RaftState, type Role } from './state.ts'
import { releaseStateImages } from './state-image-send.ts'

/**
 * Becomes a follower in `term`, which must not be below the current term. `leader` is undefined until a leader sends a
 * message.
 */
export function becomeFollower(
  state: RaftState,
  term: Term,
  leader: ReplicaId | undefined,
  why: string,
  effects: Effect[],
): void {
  if (term > state.hardState.term) enterTerm(state, term, undefined)
  changeRole(state, createFollower(leader, state.commitIndex), why, effects)
}

/**
 * Creates the leader role, without followers yet. The leader serves only once `noopIndex` is applied, because earlier
 * leaders may have committed entries before that index without its knowledge.
 */
export function createLeader({ log, commitIndex, hardState }: RaftState, noopIndex: LogIndex): Leader {
  const bytesAfter = (index: LogIndex): number => bytesOf(log.entries.slice(index - log.baseIndex))
  return {
    kind: 'leader',
    term: hardState.term,
    followers: new Map(),
    noopIndex,
    ready: false,
    uncommittedBytes: bytesAfter(commitIndex),
    unflushedBytes: bytesAfter(log.durableIndex),
    sinceHeartbeatMs: 0,
    sinceBatchMs: 0,
    offeredIndex: 0 as LogIndex,
    matches: 0,
    quietMs: 0,
    rest: undefined,
    round: 1,
    reads: [],
  }
}

/** Enters a new term. Messages that were waiting for the hard state belong to an older term, and are dropped. */
export function enterTerm(state: RaftState, term: Term, votedFor: ReplicaId | undefined): void {
  state.hardState = { term, votedFor }
  state.awaitingHardState = []
  state.promising = undefined
}

/** Changes the role. This is the only function of the core that does so. */
export function changeRole(state: RaftState, role: Role, why: string, effects: Effect[]): void {
  const before = state.role
  const leaderBefore = leaderOf(state)
  state.role = role
  state.restMs = 0
  if (before.kind === 'leader') stepDown(before, why, effects)
  const leader = leaderOf(state)
  if (leader === leaderBefore) return
  effects.push({ kind: 'notice', event: { kind: 'leaderChanged', term: state.hardState.term, leader } })
}

function stepDown(leader: Leader, why: string, effects: Effect[]): void {
  if (leader.ready) effects.push({ kind: 'notice', event: { kind: 'lostLeadership', term: leader.term, why } })
  effects.push({ kind: 'proposalsUncertain' })
  releaseStateImages(leader, effects)
  for (const { read } of leader.reads) effects.push({ kind: 'readRefused', read, why: 'notLeader' })
}
