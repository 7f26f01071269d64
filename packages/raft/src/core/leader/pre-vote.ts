import type { ReplicaId } from '../log/entry.ts'
import { nextTerm, openBallots, sendToVoters } from './ballots.ts'
import type { Effect } from './effect.ts'
import { hasLiveLeader, restartElectionTimer } from './failure-detector.ts'
import { lastIndexOf, lastTermOf } from './log.ts'
import type { PreVoteReply, RequestPreVote } from './message.ts'
import { changeRole } from './role.ts'
import { type Candidate, type RaftState, send } from './state.ts'

/**
 * Sends pre-vote requests, so that the term increases only if a majority would vote for this replica (Raft
 * dissertation, section 9.6). Returns the new role with its ballots.
 */
export function startPreVote(state: RaftState, chance: number, effects: Effect[]): Candidate {
  restartElectionTimer(state, chance)
  const role: Candidate = { kind: 'preCandidate', ballots: openBallots(state) }
  changeRole(state, role, 'an election begins', effects)
  const { log } = state
  const last = { lastIndex: lastIndexOf(log), lastTerm: lastTermOf(log) }
  sendToVoters(state, { kind: 'requestPreVote', term: nextTerm(state), ...last }, effects)
  return role
}

/** Grants a pre-vote if this replica knows no live leader, and the sender may lead. Changes no state. */
export function answerPreVote(
  state: RaftState,
  from: ReplicaId,
  request: RequestPreVote,
  mayLead: boolean,
  effects: Effect[],
): void {
  const { term } = state.hardState
  const granted = request.term > term && !hasLiveLeader(state) && mayLead
  send(state, from, { kind: 'preVoteReply', term: granted ? request.term : term, granted }, effects)
}

/** Whether a reply belongs to the current round of pre-votes. */
export function isReplyToPreVote(state: RaftState, { term, granted }: PreVoteReply): boolean {
  return term === (granted ? nextTerm(state) : state.hardState.term)
}

/**
 * Breaks the tie between two replicas that request pre-votes at the same time: the one with the lower id refuses the
 * other's request. Followers notice a dead leader at the same moment, so they would otherwise grant each other's
 * requests, campaign against each other, and split the vote.
 *
 * Two requests count as simultaneous until the other replica has replied to this replica's request. Because that reply
 * may be lost, they do so for at most half an election timeout. A replica that sends its request later does so because
 * this replica was not elected, and it may reach voters that this replica cannot. With a shorter limit, replies over a
 * slow link would come too late.
 */
export function outranks(state: RaftState, from: ReplicaId): boolean {
  const { id, role, settings } = state
  return (
    role.kind === 'preCandidate' &&
    id < from &&
    role.ballots.get(from) === 'pending' &&
    state.electionElapsedMs < settings.electionTimeoutMinMs / 2
  )
}
