import type { Effect } from './effect.ts'
import { lastIndexOf } from './log.ts'
import { sendHeartbeats } from './replication.ts'
import { type RaftState, send } from './state.ts'
import { nextTarget } from './transfer.ts'

/**
 * Asks the target of a transfer to start an election, once the target has the whole log. By then everything is
 * committed and every proposal has been answered, so no proposal becomes uncertain.
 *
 * The commit index is sent first. If this replica stops next, the target may not find a majority, and it must have
 * applied the last acknowledged write before it stops too.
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
