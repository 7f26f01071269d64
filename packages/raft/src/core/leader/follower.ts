import { invariant } from '@verdict/runtime/internal'
import type { LogIndex, ReplicaId } from '../log/entry.ts'
import { StoreError } from '../log/errors.ts'
import { dropContradiction, type Effect } from './effect.ts'
import { heartbeatReply, matchIndexOf, recordLeaderContact } from './failure-detector.ts'
import type { Heartbeat, Rest } from './message.ts'
import { acceptRest } from './quiescence.ts'
import { becomeFollower } from './role.ts'
import { type Follower, leaderOf, type RaftState, send } from './state.ts'
import { transferred } from './transfer.ts'

/**
 * Handles a heartbeat. Commits only entries that were received from this leader (Raft paper, figure 2), because other
 * entries may not be in the leader's log.
 *
 * @param heldIndex the highest index up to which this disk can have held the leader's log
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

/**
 * Sends the leader the index up to which this disk has the leader's log. No other message acknowledges entries, so no
 * entry is acknowledged before it is flushed.
 */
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
 * Accepts the sender as the leader of this term. Returns undefined if another replica already leads in the term,
 * because each term has at most one leader (Raft paper, section 5.2).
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

/**
 * Returns the error for a disk that has lost entries which the replica acknowledged in the current term. A majority may
 * depend on those entries (Raft paper, section 5.1).
 */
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
