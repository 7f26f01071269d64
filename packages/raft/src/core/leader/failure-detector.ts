import type { LogIndex, ReplicaId } from '../log/entry.ts'
import { isMember } from '../log/membership.ts'
import type { Effect } from './effect.ts'
import type { HeartbeatReply } from './message.ts'
import { missedAfterHeartbeats, silenceAfterRest } from './quiescence.ts'
import { reachedByVoters } from './quorum.ts'
import { becomeFollower } from './role.ts'
import { recordLeaderContactInShutdown } from './shutdown.ts'
import { drawElectionTimeoutMs, type Follower, membershipOf, type Progress, type RaftState, send } from './state.ts'

/**
 * Whether this replica leads, or has recently received a leader's message (dissertation, section 4.2.3: leader
 * stickiness).
 */
export function hasLiveLeader(state: RaftState): boolean {
  if (state.role.kind === 'leader') return true
  if (state.role.kind !== 'follower' || state.role.leader === undefined || state.suspicion !== undefined) return false
  return state.sinceLeaderMs < state.settings.electionTimeoutMinMs
}

/** Resets all timers and suspicions after a leader's message. */
export function recordLeaderContact(state: RaftState): void {
  state.electionElapsedMs = 0
  state.sinceLeaderMs = 0
  state.sinceProbeMs = 0
  state.restMs = 0
  state.suspicion = undefined
  state.promising = undefined
  state.patience = 1
  recordLeaderContactInShutdown(state)
}

/** Advances the timers of a replica that does not lead. Returns whether an election is due. */
export function advanceElectionTimer(state: RaftState, elapsedMs: number): boolean {
  const silentMs = silenceAfterRest(state, elapsedMs)
  state.electionElapsedMs += silentMs
  state.sinceLeaderMs += silentMs
  state.sinceProbeMs += silentMs
  const dueMs = Math.min(state.electionTimeoutMs, state.suspicion?.dueMs ?? Number.POSITIVE_INFINITY)
  return state.electionElapsedMs >= dueMs
}

/** Restarts the election timer with a new random timeout. */
export function restartElectionTimer(state: RaftState, chance: number): void {
  state.electionElapsedMs = 0
  state.suspicion = undefined
  state.electionTimeoutMs = drawElectionTimeoutMs(state.settings, chance)
}

/**
 * Starts a pre-vote soon, because the bus reports no subscriber on the leader's subject. A random delay keeps the
 * followers from starting together.
 */
export function suspectLeader(state: RaftState, leader: ReplicaId, chance: number): void {
  if (state.role.kind !== 'follower' || state.role.leader !== leader || state.suspicion !== undefined) return
  state.suspicion = { dueMs: state.electionElapsedMs + chance * state.settings.heartbeatMs }
  state.restMs = 0
}

/** Sends the leader a message when its heartbeats are late: the bus may report that the leader's process is gone. */
export function probeLeader(state: RaftState, effects: Effect[]): void {
  const { role, settings } = state
  if (role.kind !== 'follower' || role.leader === undefined || !isMember(membershipOf(state), state.id)) return
  if (state.sinceLeaderMs < missedAfterHeartbeats * settings.heartbeatMs || state.sinceProbeMs < settings.heartbeatMs)
    return
  state.sinceProbeMs = 0
  send(state, role.leader, heartbeatReply(state, role, 0, role.receivedIndex), effects)
}

export function heartbeatReply(state: RaftState, role: Follower, round: number, sentIndex: LogIndex): HeartbeatReply {
  const { receivedIndex } = role
  const { term } = state.hardState
  return { kind: 'heartbeatReply', term, round, sentIndex, receivedIndex, matchIndex: matchIndexOf(state, role) }
}

/** Returns the index up to which the follower has the leader's log on disk. */
export function matchIndexOf(state: RaftState, role: Follower): LogIndex {
  return Math.min(role.receivedIndex, state.log.durableIndex) as LogIndex
}

/**
 * Makes a leader step down when a majority has not replied for the shortest election time-out (dissertation, section
 * 6.2).
 */
export function checkQuorum(state: RaftState, effects: Effect[]): void {
  if (state.role.kind !== 'leader') return
  const { electionTimeoutMinMs } = state.settings
  const silentMs = -reachedByVoters(state, state.role, 0, (progress) => -progress.silentMs)
  if (silentMs < electionTimeoutMinMs) return
  state.electionElapsedMs = 0
  effects.push({ kind: 'notice', event: { kind: 'lostQuorum', term: state.role.term } })
  becomeFollower(state, state.hardState.term, undefined, 'a majority did not answer', effects)
}

/** Advances the time since each follower's last message, and reports followers that have become silent. */
export function waitForFollowers(state: RaftState, elapsedMs: number, effects: Effect[]): void {
  if (state.role.kind !== 'leader') return
  for (const [replica, progress] of state.role.followers) {
    const wasSilent = isSilent(state, progress)
    progress.silentMs += silenceAfterRest(progress, elapsedMs)
    if (wasSilent || !isSilent(state, progress)) continue
    effects.push({ kind: 'notice', event: { kind: 'followerSilent', replica, silentMs: progress.silentMs } })
  }
}

/** Resets the silence of a follower that has sent a message. */
export function recordFollowerContact(
  state: RaftState,
  replica: ReplicaId,
  progress: Progress,
  effects: Effect[],
): void {
  const { silentMs } = progress
  if (isSilent(state, progress)) {
    effects.push({ kind: 'notice', event: { kind: 'followerHeard', replica, silentMs } })
  }
  progress.silentMs = 0
  progress.restMs = 0
}

/**
 * Whether a follower has been silent for `silentFollowerMs`. A replica that is leaving the group never counts as
 * silent.
 */
export function isSilent({ settings }: Pick<RaftState, 'settings'>, { silentMs, leavingMs }: Progress): boolean {
  return leavingMs === undefined && silentMs >= settings.silentFollowerMs
}
