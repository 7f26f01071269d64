import type { ReplicaId, Term } from '../log/entry.ts'
import type { Effect } from './effect.ts'
import type { Message } from './message.ts'
import { tally } from './quorum.ts'
import { type Ballot, membershipOf, type RaftState, send } from './state.ts'

/** Returns a pending ballot for each voter, this replica included. */
export function openBallots(state: RaftState): Map<ReplicaId, Ballot> {
  return new Map(membershipOf(state).voters.map((voter) => [voter, 'pending']))
}

/** Sends a request to all other voters. */
export function sendToVoters(state: RaftState, message: Message, effects: Effect[]): void {
  for (const voter of membershipOf(state).voters) if (voter !== state.id) send(state, voter, message, effects)
}

/** Returns the term of the next election. */
export function nextTerm({ hardState }: RaftState): Term {
  return (hardState.term + 1) as Term
}

/**
 * Records a voter's reply, and returns the result so far. A vote is never withdrawn, so a refusal that arrives after a
 * granted vote is a stale message.
 */
export function castBallot(
  ballots: Map<ReplicaId, Ballot>,
  from: ReplicaId,
  granted: boolean,
): ReturnType<typeof tally> {
  if (!ballots.has(from) || ballots.get(from) === 'granted') return 'open'
  ballots.set(from, granted ? 'granted' : 'refused')
  return tally(ballots.values())
}
