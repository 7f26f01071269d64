import type { Key, Revision, SessionOperation, SessionResult } from '@verdict/protocol'
import type { StateSpace } from '@verdict/raft'
import { applyClaimOperation, type ClaimResult, putSession, type SessionWithId, sessionOf } from './claims.ts'
import { changesOf, invalidChange, operationsOfChange } from './log-operations.ts'
import { nextRevision } from './revisions.ts'
import { changeSettings } from './settings.ts'

/** The result of a session's request. */
export type AppliedRequest =
  | { readonly kind: 'done'; readonly done: readonly SessionResult[]; readonly changed: readonly Key[] }
  /** The session has ended, and all its claims with it. */
  | { readonly kind: 'over' }
  /** A late copy of an earlier request, whose client has its reply. */
  | { readonly kind: 'late' }

/**
 * Applies a session's request once. The last request gets its stored results again, and an earlier one gets none (rule
 * R18).
 */
export function applyRequest(
  space: StateSpace,
  id: Revision,
  n: number,
  operations: readonly SessionOperation[],
  clockUs: number,
): AppliedRequest {
  const session = sessionOf(space, id)
  if (session === undefined) return { kind: 'over' }
  if (n === session.last) return { kind: 'done', done: session.done, changed: [] }
  if (n < session.last) return { kind: 'late' }
  // The client has results that this group has not sent: the group was restored to an earlier state.
  if (n > session.last + 1) return { kind: 'over' }
  const changed = new Set<Key>()
  const done: SessionResult[] = []
  let { claims } = session
  for (const operation of operations) {
    const { result, more } = perform(space, { ...session, id, claims }, operation, clockUs)
    done.push(result)
    if (more === undefined) continue
    claims += more
    changed.add(operation.place)
  }
  putSession(space, id, { ...session, last: n, done, claims })
  return { kind: 'done', done, changed: [...changed] }
}

function perform(space: StateSpace, session: SessionWithId, operation: SessionOperation, clockUs: number): ClaimResult {
  if (operation.kind !== 'set') return applyClaimOperation(space, session, operation, clockUs)
  const logOperations = operationsOfChange(operation)
  const why = invalidChange(space, logOperations)
  if (why !== undefined) return { result: { refused: { code: why.code, message: why.message } } }
  const revision = nextRevision(space, clockUs)
  const changed = operation.order && { ...operation.order, as: session.owner, atMs: Math.round(clockUs / 1000) }
  changeSettings(space, changesOf(logOperations), revision, changed)
  return { result: { revision }, more: 0 }
}
