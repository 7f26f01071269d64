import { castBallot, nextTerm, openBallots, sendToVoters } from '../leader/ballots.ts'
import type { Effect } from '../leader/effect.ts'
import { advanceElectionTimer, hasLiveLeader, probeLeader } from '../leader/failure-detector.ts'
import { isUpToDate, lastIndexOf, lastTermOf } from '../leader/log.ts'
import type { PreVoteReply, RequestPreVote, RequestVote, TimeoutNow, VoteReply } from '../leader/message.ts'
import { answerPreVote, isReplyToPreVote, outranks, startPreVote } from '../leader/pre-vote.ts'
import { appendOwn } from '../leader/replication.ts'
import { becomeFollower, changeRole, createLeader, enterTerm } from '../leader/role.ts'
import { type Candidate, isHardStateDurable, type RaftState, send } from '../leader/state.ts'
import { isInstalling } from '../leader/state-image-receive.ts'
import { endTransfer, isTransferTarget } from '../leader/transfer.ts'
import { plus, type ReplicaId } from '../log/entry.ts'
import { isVoter } from '../log/membership.ts'
import { trackMembers } from './membership-change.ts'
import { requestMissingEntries } from './missing-entries.ts'

/** Advances the election timer of a replica that does not lead. */
export function waitForLeader(state: RaftState, elapsedMs: number, chance: number, effects: Effect[]): void {
  if (advanceElectionTimer(state, elapsedMs) && mayCampaign(state)) {
    receiveBallot(state, startPreVote(state, chance, effects), state.id, true, effects)
  } else probeLeader(state, effects)
}

/**
 * Whether this replica may start an election. It may if it is a voter, or was one before a change that it does not know
 * to be committed. If such a change removes it, it campaigns without counting its own vote, because no other replica
 * can be elected as long as none of them has the change (dissertation, section 4.2.2, figure 4.6). A replica that is
 * installing a state image lacks committed entries, so it does not campaign.
 */
function mayCampaign(state: RaftState): boolean {
  return !isInstalling(state) && state.memberships.some((membership) => isVoter(membership, state.id))
}

/** Starts an election in a new term. The replica's own vote counts once it is on disk, like those of the others. */
function startElection(state: RaftState, isTransfer: boolean, effects: Effect[]): void {
  enterTerm(state, nextTerm(state), state.id)
  const { term } = state.hardState
  changeRole(state, { kind: 'candidate', ballots: openBallots(state) }, 'an election begins', effects)
  effects.push({ kind: 'notice', event: { kind: 'electionStarted', term } })
  sendToVoters(
    state,
    { kind: 'requestVote', term, lastIndex: lastIndexOf(state.log), lastTerm: lastTermOf(state.log), isTransfer },
    effects,
  )
}

/**
 * Starts an election at once, without pre-votes, at the request of a leader that hands over (dissertation, section
 * 3.10).
 */
export function receiveTimeoutNow(state: RaftState, from: ReplicaId, message: TimeoutNow, effects: Effect[]): void {
  if (!isInstalling(state) && isTransferTarget(state, from, message)) startElection(state, true, effects)
}

/** Counts a candidate's own vote once it is on disk (Raft paper, section 5.2). */
export function countOwnVote(state: RaftState, effects: Effect[]): void {
  const { role } = state
  if (role.kind === 'candidate' && isHardStateDurable(state)) receiveBallot(state, role, state.id, true, effects)
}

/**
 * Grants a pre-vote to a replica whose log is at least as complete as this one. If the sender's log is behind and there
 * is no leader, it also gets a `voteReply`, which prompts it to request the missing entries.
 */
export function receiveRequestPreVote(
  state: RaftState,
  from: ReplicaId,
  request: RequestPreVote,
  effects: Effect[],
): void {
  const { term } = state.hardState
  const isComplete = isUpToDate(state.log, request.lastIndex, request.lastTerm)
  if (!isComplete && request.term > term && !hasLiveLeader(state))
    send(state, from, { kind: 'voteReply', term, granted: false }, effects)
  answerPreVote(state, from, request, isComplete && !isOutranked(state, from, request), effects)
}

/**
 * Whether this replica and the sender request pre-votes at the same time with equal logs, and this replica has
 * precedence.
 */
function isOutranked(state: RaftState, from: ReplicaId, request: RequestPreVote): boolean {
  const { log } = state
  return outranks(state, from) && request.lastIndex === lastIndexOf(log) && request.lastTerm === lastTermOf(log)
}

export function receivePreVoteReply(state: RaftState, from: ReplicaId, reply: PreVoteReply, effects: Effect[]): void {
  const { role } = state
  if (role.kind === 'preCandidate' && isReplyToPreVote(state, reply)) {
    receiveBallot(state, role, from, reply.granted, effects)
  }
}

/**
 * Grants one vote in each term, to a candidate whose log is at least as complete as this one (Raft paper, sections 5.2
 * and 5.4.1).
 */
export function receiveRequestVote(state: RaftState, from: ReplicaId, request: RequestVote, effects: Effect[]): void {
  const { term, votedFor } = state.hardState
  const granted =
    (votedFor === undefined || votedFor === from) && isUpToDate(state.log, request.lastIndex, request.lastTerm)
  if (granted) {
    state.hardState = { term, votedFor: from }
    state.electionElapsedMs = 0
  }
  send(state, from, { kind: 'voteReply', term, granted }, effects)
}

export function receiveVoteReply(state: RaftState, from: ReplicaId, reply: VoteReply, effects: Effect[]): void {
  const { role } = state
  if (role.kind === 'candidate') receiveBallot(state, role, from, reply.granted, effects)
  else if (role.kind === 'preCandidate' && !reply.granted) requestMissingEntries(state, from, effects)
}

function receiveBallot(state: RaftState, role: Candidate, from: ReplicaId, granted: boolean, effects: Effect[]): void {
  const result = castBallot(role.ballots, from, granted)
  if (result === 'lost') becomeFollower(state, state.hardState.term, undefined, 'the election was lost', effects)
  else if (result === 'won' && role.kind === 'preCandidate') startElection(state, false, effects)
  else if (result === 'won') startLeading(state, effects)
}

/**
 * Begins the term with an empty entry: entries of earlier terms are committed only together with one of the new term
 * (Raft paper, sections 5.4.2 and 8).
 */
function startLeading(state: RaftState, effects: Effect[]): void {
  const role = createLeader(state, plus(lastIndexOf(state.log), 1))
  trackMembers(state, role)
  appendOwn(state, role, 'noop', new Uint8Array())
  endTransfer(state, 'timedOut', effects)
  changeRole(state, role, 'the election was won', effects)
}
