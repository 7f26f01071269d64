import { lastIndexOf } from './log.ts'
import type { HeartbeatReply, Rest } from './message.ts'
import type { Leader, Progress, RaftState } from './state.ts'

// An idle leader announces that it pauses its heartbeats. This only delays the detection of a dead leader; safety does
// not depend on it.

/** A follower suspects its leader after this many heartbeat intervals without a message. */
export const missedAfterHeartbeats = 1.5

/** A leader may pause after this many idle heartbeat intervals, because by then all followers have everything. */
const quietHeartbeats = 2

/**
 * Uses up the announced pause, and returns the part of `elapsedMs` that lies after it. Only that part counts as
 * silence.
 */
export function silenceAfterRest(resting: { restMs: number }, elapsedMs: number): number {
  const restedMs = Math.min(resting.restMs, elapsedMs)
  resting.restMs -= restedMs
  return elapsedMs - restedMs
}

/**
 * Measures how long the leader has been idle, which means that all members have the whole log and no request is
 * waiting.
 */
export function trackIdleTime(state: RaftState, role: Leader, elapsedMs: number): void {
  role.quietMs = isFullyReplicated(state, role) ? role.quietMs + elapsedMs : 0
}

function isFullyReplicated(state: RaftState, { ready, reads, followers }: Leader): boolean {
  const { log, appliedIndex, memberships, transfer, settings } = state
  const lastIndex = lastIndexOf(log)
  const isUpToDate = ({ mode, matchIndex, silentMs, leavingMs }: Progress): boolean =>
    mode === 'replicate' &&
    matchIndex === lastIndex &&
    silentMs < settings.electionTimeoutMinMs / 2 &&
    leavingMs === undefined
  const isDone = ready && appliedIndex === lastIndex && log.durableIndex === lastIndex && reads.length === 0
  return isDone && transfer === undefined && memberships.length === 1 && [...followers.values()].every(isUpToDate)
}

/**
 * Chooses the pause after the next heartbeats, if any. The pause is at most as long as the leader has been idle, so if
 * the leader dies, a request is delayed by no more than the idle time before it. Each pause begins a new round, so that
 * a reply shows which pause its sender knows about.
 */
export function planQuiescence({ mayRest, settings }: RaftState, role: Leader): void {
  const restMs = Math.min(role.quietMs, settings.maxRestMs)
  if (!mayRest || restMs < quietHeartbeats * settings.heartbeatMs) endRest(role)
  else {
    if (role.rest === undefined) role.round++
    role.rest = { round: role.rest?.round ?? role.round, ms: Math.floor(restMs) }
  }
}

/** Records that a follower knows about the pause, so that it does not count as silent during the pause. */
export function noteRestReply({ role }: RaftState, progress: Progress, { round }: HeartbeatReply): void {
  if (role.kind !== 'leader' || role.rest === undefined || round < role.rest.round) return
  progress.restMs = Math.max(0, role.rest.ms - role.sinceHeartbeatMs)
}

/** Ends the pause. The next heartbeat is due immediately, and announces no pause. */
export function wake(role: Leader): void {
  role.quietMs = 0
  endRest(role)
}

function endRest(role: Leader): void {
  if (role.rest === undefined) return
  role.rest = undefined
  for (const progress of role.followers.values()) progress.restMs = 0
}

/** Whether all followers know of the pause, and it is not over. */
export function isQuiescent({ rest, followers }: Leader): boolean {
  return rest !== undefined && [...followers.values()].every(({ restMs }) => restMs > 0)
}

/** A follower accepts pauses up to this length whatever its settings are, because its leader's settings may differ. */
const longestRestMs = 2_000

/** Accepts the leader's pause. The leader does not count as silent until the pause ends. */
export function acceptRest(state: RaftState, { restMs }: Rest): void {
  state.restMs = Math.min(restMs, Math.max(longestRestMs, state.settings.maxRestMs))
}

/** A remaining pause below this length counts as over. It is shorter than any tick. */
const minRestMs = 1

/**
 * Returns how long this replica has nothing to do, unless a message or request arrives. It needs no tick during that
 * time.
 */
export function restLeftMs(state: RaftState): number {
  const { appliedIndex, appliedHandedIndex, sinceAppliedHandedMs, settings } = state
  const untilWriteMs = appliedIndex > appliedHandedIndex ? settings.applyFlushMs - sinceAppliedHandedMs : Infinity
  const leftMs = Math.min(untilHeartbeatMs(state), untilWriteMs)
  // Rounding can leave a tiny remainder. A timer of that length would not advance the clock, and so would be set again
  // forever.
  return leftMs < minRestMs ? 0 : leftMs
}

/** Returns the time until a leader has to send its next heartbeat, or a follower suspects it. */
function untilHeartbeatMs({ role, restMs, settings }: RaftState): number {
  if (role.kind === 'follower') return restMs === 0 ? 0 : restMs + missedAfterHeartbeats * settings.heartbeatMs
  if (role.kind !== 'leader' || !isQuiescent(role)) return 0
  return Math.min(settings.maxRestMs, ...[...role.followers.values()].map((progress) => progress.restMs))
}
