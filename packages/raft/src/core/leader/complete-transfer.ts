import type { Effect } from './effect.ts'
import { lastIndexOf } from './log.ts'
import { sendHeartbeats } from './replication.ts'
import { type RaftState, send } from './state.ts'
import { nextTarget } from './transfer.ts'

/**
 * Sends the target of a transfer the request to start an election, once that has the whole log. Everything is committed by then, and all
 * proposals have got their replies, so that none becomes uncertain. The commit index is sent first: if this replica stops next, the target may
 * find no majority, and must have applied the last answered write before it stops, too.
 */
export function completeTransfer(state: RaftState, effects: Effect[]): void {
  const { role, transfer, log } = state
  if (role.kind !== 'leader' || transfer === undefined || transfer.sinceSentMs !== undefined) return
  if (state.appliedIndex !== lastIndexOf(log)) return
  const to = nextTarget(state, role, transfer)
  if (to === undefined) return
  transfer.triedTargets.push(to)
  transfer.sinceSentMs = 0
  sendHeartbeats(state, role, effects)
  send(state, to, { kind: 'timeoutNow', term: role.term }, effects)
}
