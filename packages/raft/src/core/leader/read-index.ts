import type { Effect } from './effect.ts'
import type { Event } from './event.ts'
import { reachedByVoters } from './quorum.ts'
import { sendHeartbeat, sendHeartbeats } from './replication.ts'
import type { RaftState, Read } from './state.ts'

/** Accepts a request to confirm the leadership, or refuses it at once (ReadIndex: dissertation, section 6.4). */
export function requestRead(
  state: RaftState,
  event: Event & { readonly kind: 'readRequested' },
  effects: Effect[],
): void {
  const { role } = state
  const { read } = event
  if (role.kind !== 'leader') effects.push({ kind: 'readRefused', read, why: 'notLeader' })
  else if (role.reads.length >= state.settings.maxReadsWaiting) {
    effects.push({ kind: 'readRefused', read, why: 'maxReadsWaiting' })
  } else role.reads.push({ read, check: undefined })
}

/**
 * Starts one leadership check for all requests of this turn. A new leader waits until an entry of its term is
 * committed.
 */
export function openRound(state: RaftState, effects: Effect[]): void {
  const { role } = state
  if (role.kind !== 'leader' || state.commitIndex < role.noopIndex) return
  const fresh = role.reads.filter(({ check }) => check === undefined)
  if (fresh.length === 0) return
  role.round++
  for (const read of fresh) read.check = { round: role.round, index: state.commitIndex }
  const others = [...role.followers].filter(([, { mode }]) => mode !== 'state-image')
  if (others.length === role.followers.size) sendHeartbeats(state, role, effects)
  // A follower that is receiving a state image gets only the regular heartbeats, because a heartbeat for every check
  // could saturate a slow link.
  else for (const [to, progress] of others) sendHeartbeat(state, role, to, progress, effects)
}

/** Confirms requests whose check a majority has answered, once everything committed before them is applied here. */
export function confirmReads(state: RaftState, effects: Effect[]): void {
  const { role } = state
  if (role.kind !== 'leader' || role.reads.length === 0) return
  const round = reachedByVoters(state, role, role.round, (progress) => progress.round)
  const isDone = ({ check }: Read): boolean =>
    check !== undefined && check.round <= round && check.index <= state.appliedIndex
  for (const read of role.reads) if (isDone(read)) effects.push({ kind: 'readConfirmed', read: read.read })
  role.reads = role.reads.filter((read) => !isDone(read))
}
