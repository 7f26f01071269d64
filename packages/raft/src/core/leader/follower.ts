import type { LogIndex, ReplicaId } from '../log/entry.ts'
import { StoreError } from '../log/errors.ts'
import { invariant } from '../log/invariant.ts'
import { dropContradiction, type Effect } from './effect.ts'
import { heartbeatReply, matchIndexOf, recordLeaderContact } from './failure-detector.ts'
import type { Heartbeat, Rest } from './message.ts'
import { acceptRest } from './quiescence.ts'
import { becomeFollower } from './role.ts'
import { type Follower, leaderOf, type RaftState, send } from './state.ts'
import { transferred } from './transfer.ts'

/**
 * Commits only entries that were received from this leader (Raft paper, figure 2): others may not be in its log.
 *
 * @param heldIndex up to here this disk can have held the leader's log
 */
export function receiveHeartbeat(
  state: RaftState,
  from: ReplicaId,
  heartbeat: Heartbeat | Rest,
  heldIndex: LogIndex,
  effects: Effect[],
): void {
  const role = follow(state, from, heartbeat.commitIndex, effects)
  if (role === undefined) return
  if (heartbeat.kind === 'rest') acceptRest(state, heartbeat)
  if (heartbeat.matchIndex > heldIndex)
    throw outdated(state.id, `ends at entry ${heldIndex}`, from, heartbeat.matchIndex)
  role.promisedIndex = heartbeat.matchIndex
  commitUpTo(state, Math.min(heartbeat.commitIndex, role.receivedIndex))
  send(state, from, heartbeatReply(state, role, heartbeat.round, heartbeat.sentIndex), effects)
}

/** Sends the leader the index up to which this disk has its log. No other message acknowledges entries, so none is acknowledged before its flush. */
export function acknowledge(state: RaftState, effects: Effect[]): void {
  const { role } = state
  if (role.kind !== 'follower' || role.leader === undefined || !role.owesReply) return
  const matchIndex = matchIndexOf(state, role)
  if (matchIndex <= role.reportedIndex && matchIndex < role.receivedIndex) return
  role.reportedIndex = matchIndex
  role.owesReply = matchIndex < role.receivedIndex
  const { receivedIndex } = role
  send(state, role.leader, { kind: 'appendReply', term: state.hardState.term, receivedIndex, matchIndex }, effects)
}

/**
 * Follows the sender as the leader of this term, unless another replica leads in it: each term has at most one leader (Raft paper, section
 * 5.2).
 */
export function follow(
  state: RaftState,
  leader: ReplicaId,
  commitIndex: LogIndex,
  effects: Effect[],
): Follower | undefined {
  const other = leaderOf(state)
  if (other !== undefined && other !== leader) {
    dropContradiction(leader, `it wants to lead in term ${state.hardState.term}, in which ${other} leads`, effects)
    return undefined
  }
  recordLeaderContact(state)
  if (state.role.kind !== 'follower' || state.role.leader === undefined) {
    becomeFollower(state, state.hardState.term, leader, 'another leads', effects)
    transferred(state, leader, effects)
  }
  invariant(state.role.kind === 'follower', 'a replica with a leader is a follower')
  if (commitIndex > state.role.lag.leaderCommitIndex) state.role.lag.leaderCommitIndex = commitIndex
  return state.role
}

/** This disk has lost entries that the replica acknowledged in this very term, and on which a majority may rest (Raft paper, section 5.1). */
export function outdated(id: ReplicaId, what: string, leader: ReplicaId, matchIndex: LogIndex): StoreError {
  return new StoreError(
    'outdated',
    `The store of ${id} ${what}, though ${id} has told ${leader} that it holds the log up to ` +
      `${matchIndex}: the store is older than its promises. Do not start it again: add an empty replica under a new id, and remove ${id}.`,
  )
}

export function commitUpTo(state: RaftState, index: number): void {
  if (index > state.commitIndex) state.commitIndex = index as LogIndex
}
