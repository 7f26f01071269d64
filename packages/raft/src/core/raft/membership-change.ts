import type { ChangeRefusal, Effect } from '../leader/effect.ts'
import type { Event } from '../leader/event.ts'
import { isSilent } from '../leader/failure-detector.ts'
import { lastIndexOf } from '../leader/log.ts'
import { createProgress } from '../leader/progress.ts'
import { majorityOf } from '../leader/quorum.ts'
import { appendOwn } from '../leader/replication.ts'
import {
  type Leader,
  membershipOf,
  type Progress,
  placedMembership,
  type RaftState,
  setMemberships,
} from '../leader/state.ts'
import { releaseStateImage } from '../leader/state-image-send.ts'
import { resign } from '../leader/transfer.ts'
import type { Entry, LogIndex } from '../log/entry.ts'
import { changed, encodeMembership, isMember, type Membership, type MembershipChange } from '../log/membership.ts'

/**
 * Appends a membership change, or refuses it. Only one change may be in progress, and none may start before an entry of
 * the leader's own term is committed. Otherwise two leaders could each make a change that the other has not seen
 * (dissertation, section 4.1, and its author's correction of 2015).
 */
export function proposeChange(
  state: RaftState,
  event: Event & { readonly kind: 'changeProposed' },
  effects: Effect[],
): void {
  const { role } = state
  const { proposal, change } = event
  const next = nextMembership(state, change)
  if (role.kind !== 'leader' || typeof next === 'string') {
    const why = typeof next === 'string' ? next : 'notLeader'
    effects.push({ kind: 'changeRefused', proposal, why })
    return
  }
  const entry = appendOwn(state, role, 'members', encodeMembership(next))
  adopt(state, entry)
  effects.push({ kind: 'changeTaken', proposal, index: entry.index })
}

function nextMembership(state: RaftState, change: MembershipChange): Membership | ChangeRefusal {
  const { role } = state
  if (role.kind !== 'leader' || state.transfer !== undefined) return 'notLeader'
  if (state.memberships.length > 1) return 'changeUnderWay'
  if (state.commitIndex < role.noopIndex) return 'termNotOpen'
  const next = changed(membershipOf(state), change)
  if (typeof next === 'string') return next
  if (change.kind === 'promote') {
    const progress = role.followers.get(change.replica)
    if (progress !== undefined && isSilent(state, progress)) return 'silent'
    if (!isCaughtUp(state, progress)) return 'notCaughtUp'
  }
  return changesVoters(change, state) && !hasLiveMajority(state, role, next) ? 'tooFewAlive' : next
}

/**
 * Whether a learner's log is nearly complete. A voter without the log would delay each commit (dissertation, section
 * 4.2.1).
 */
function isCaughtUp({ log, settings }: RaftState, progress: Progress | undefined): boolean {
  if (progress === undefined || progress.mode !== 'replicate') return false
  return lastIndexOf(log) - progress.matchIndex <= settings.maxPromotionLag
}

function changesVoters({ kind, replica }: MembershipChange, state: RaftState): boolean {
  return kind !== 'addLearner' && (kind === 'promote' || membershipOf(state).voters.includes(replica))
}

/**
 * Whether a majority of the new voters is responding. Without such a majority, the change could be neither committed
 * nor reverted. A follower that has not yet replied to this leader does not count.
 */
function hasLiveMajority(state: RaftState, { followers }: Leader, { voters }: Membership): boolean {
  const alive = voters.filter((voter) => {
    const progress = followers.get(voter)
    if (progress === undefined) return voter === state.id
    return hasAnswered(progress) && progress.silentMs < state.settings.electionTimeoutMinMs
  })
  return alive.length >= majorityOf(voters.length)
}

function hasAnswered({ matchIndex, round }: Progress): boolean {
  return matchIndex > 0 || round > 0
}

/** Uses a membership as soon as its entry is in the log, committed or not (dissertation, section 4.1). */
export function adopt(state: RaftState, entry: Entry): void {
  setMemberships(state, [...state.memberships, placedMembership(entry)])
  if (state.role.kind === 'leader') trackMembers(state, state.role)
}

/** Reverts the memberships of the entries from `index` on, which are being removed. */
export function rollBack(state: RaftState, index: LogIndex): void {
  if (membershipOf(state).index < index) return
  setMemberships(
    state,
    state.memberships.filter((membership) => membership.index < index),
  )
}

/**
 * Updates a leader's followers after a membership change. Removed members are kept long enough to learn of their
 * removal.
 */
export function trackMembers(state: RaftState, { followers }: Leader): void {
  const { voters } = membershipOf(state)
  for (const peer of state.peers) {
    const progress = followers.get(peer) ?? createProgress(lastIndexOf(state.log))
    progress.votes = voters.includes(peer)
    progress.leavingMs = undefined
    followers.set(peer, progress)
  }
  for (const [id, progress] of followers) {
    if (state.peers.includes(id)) continue
    progress.votes = false
    progress.leavingMs ??= 0
  }
}

/** Stops sending to removed members after the shortest election time-out. */
export function dropRemovedMembers(state: RaftState, elapsedMs: number, effects: Effect[]): void {
  if (state.role.kind !== 'leader' || state.memberships.length > 1) return
  const { followers } = state.role
  for (const [id, progress] of followers) {
    if (progress.leavingMs === undefined) continue
    progress.leavingMs += elapsedMs
    if (progress.leavingMs < state.settings.electionTimeoutMinMs) continue
    followers.delete(id)
    releaseStateImage(id, progress, effects)
  }
}

/**
 * Reports memberships that are committed and applied, and drops the earlier ones. A leader that was removed resigns
 * only at this point (dissertation, section 4.2.2).
 */
export function advanceMemberships(state: RaftState, effects: Effect[]): void {
  while (state.memberships.length > 1) {
    const [before, applied] = state.memberships
    if (before === undefined || applied === undefined || applied.index > state.appliedIndex) return
    state.memberships = state.memberships.slice(1)
    const { index, voters, learners } = applied
    effects.push({
      kind: 'notice',
      event: { kind: 'membershipChanged', index, voters: [...voters], learners: [...learners] },
    })
    if (!isMember(before, state.id) || isMember(applied, state.id)) continue
    effects.push({ kind: 'notice', event: { kind: 'removed', index: applied.index } })
    resign(state, 'it was removed from the group', effects)
  }
}
