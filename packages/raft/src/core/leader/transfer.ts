import type { ReplicaId } from '../log/entry.ts'
import type { Effect, TransferOutcome } from './effect.ts'
import type { Event } from './event.ts'
import { lastIndexOf } from './log.ts'
import type { TimeoutNow } from './message.ts'
import { becomeFollower } from './role.ts'
import type { Leader, Progress, RaftState, Transfer } from './state.ts'

/**
 * Starts a transfer of the leadership, or refuses it (dissertation, section 3.10). From now on proposals are refused.
 */
export function requestTransfer(
  state: RaftState,
  event: Event & { readonly kind: 'transferRequested' },
  effects: Effect[],
): void {
  const { transfer, to } = event
  const outcome = whyNoTransfer(state, to)
  if (outcome !== undefined) effects.push({ kind: 'transferEnded', transfer, outcome })
  else state.transfer = { transfer, resigns: undefined, to, elapsedMs: 0, triedTargets: [], sinceSentMs: undefined }
}

function whyNoTransfer(state: RaftState, to: ReplicaId | undefined): TransferOutcome | undefined {
  const { role, transfer } = state
  if (role.kind !== 'leader') return 'notLeader'
  if (transfer !== undefined) return 'underWay'
  if (to === state.id) return 'done'
  if (to !== undefined && role.followers.get(to)?.votes !== true) return 'noVoter'
  if (liveVoters(state, role).some(([voter]) => to === undefined || voter === to)) return undefined
  return to === undefined ? 'noVoter' : 'unreachable'
}

/** Hands over to another voter. If none takes over in time, this leader steps down. */
export function resign(state: RaftState, why: string, effects: Effect[]): void {
  const { role } = state
  if (role.kind !== 'leader') return
  endTransfer(state, 'notLeader', effects)
  if (liveVoters(state, role).length === 0) becomeFollower(state, role.term, undefined, why, effects)
  else
    state.transfer = {
      transfer: undefined,
      resigns: why,
      to: undefined,
      elapsedMs: 0,
      triedTargets: [],
      sinceSentMs: undefined,
    }
}

/**
 * Advances the timers of a transfer. The target may be dead or slow, or the request may be lost, so the transfer ends
 * after the shortest election timeout. This replica then remains the leader, unless it is resigning.
 */
export function waitForTransfer(state: RaftState, elapsedMs: number, effects: Effect[]): void {
  const { transfer, role, settings } = state
  if (transfer === undefined) return
  transfer.elapsedMs += elapsedMs
  if (transfer.elapsedMs >= settings.electionTimeoutMinMs) {
    endTransfer(state, 'timedOut', effects)
    if (role.kind === 'leader' && transfer.resigns !== undefined)
      becomeFollower(state, role.term, undefined, transfer.resigns, effects)
  } else if (transfer.sinceSentMs !== undefined) {
    transfer.sinceSentMs += elapsedMs
    if (transfer.sinceSentMs >= settings.heartbeatMs) transfer.sinceSentMs = undefined
  }
}

/**
 * Whether this replica follows the sender in this term, and may start an election at its request. A replica that is
 * stopping may not.
 */
export function isTransferTarget(state: RaftState, from: ReplicaId, { term }: TimeoutNow): boolean {
  const { role, hardState, isVoter, shutdown } = state
  return (
    isVoter && shutdown === undefined && role.kind === 'follower' && role.leader === from && term === hardState.term
  )
}

/** Ends a transfer, because another leader has sent a message. */
export function transferred(state: RaftState, leader: ReplicaId, effects: Effect[]): void {
  if (state.transfer === undefined) return
  effects.push({ kind: 'notice', event: { kind: 'transferred', term: state.hardState.term, leader } })
  endTransfer(state, 'done', effects)
}

export function endTransfer(state: RaftState, outcome: TransferOutcome, effects: Effect[]): void {
  const { transfer } = state
  if (transfer === undefined) return
  state.transfer = undefined
  if (transfer.transfer !== undefined) effects.push({ kind: 'transferEnded', transfer: transfer.transfer, outcome })
}

/**
 * Returns the next target, which must have the whole log. Unless the operator named one, it is the replica that was
 * tried least often, because a replica that is stopping ignores the request without replying.
 */
export function nextTarget(state: RaftState, role: Leader, { to, triedTargets }: Transfer): ReplicaId | undefined {
  const timesTried = (voter: ReplicaId): number => triedTargets.filter((one) => one === voter).length
  const [next] = (to === undefined ? liveVoters(state, role) : [...role.followers].filter(([voter]) => voter === to))
    .filter(([, { matchIndex }]) => matchIndex === lastIndexOf(state.log))
    .toSorted(([one], [other]) => timesTried(one) - timesTried(other))
  return next?.[0]
}

function liveVoters({ settings }: RaftState, { followers }: Leader): [ReplicaId, Progress][] {
  return [...followers].filter(([, { votes, silentMs }]) => votes && silentMs < settings.electionTimeoutMinMs)
}
