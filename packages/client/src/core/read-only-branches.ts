import {
  type CalledBranch,
  maxCallsPerBranch,
  type ParticipantName,
  parseId,
  type TransactionId,
} from '@verdict/protocol'
import type { EnlistedBranches, OpenedBranch } from './enlisted-branches.ts'

/** The reply of a branch that was to end if it had only read: `read-only` if it has ended, `written` if it is still open. */
export type BranchEnd = 'read-only' | 'written'

/** What a transaction has used besides its branches. */
export interface TransactionUse {
  /** Whether it depends on leases or settings, or changes settings. */
  readonly hasLogOperations: boolean
  /** Whether its callback has read `tx.id` before it returned. */
  readonly hasReadId: boolean
}

/**
 * Why the log has to decide a transaction, in words. Undefined if one branch may do so, once the others have ended (rule R9).
 *
 * A callback that reads `tx.id` knows the id before the outcome. If its process dies, another one can only look the id up, and would take a missing record
 * for a transaction that never committed. In all other cases the id comes with the outcome: in a receipt, whose `path` says where the outcome is kept, or in
 * a doubt, which names the participant to be asked. Operations get the id as well, but no participant knows whether it is the only one.
 *
 * A single participant decides even if the id was read: the log keeps no list of one branch, except under an idempotency key.
 */
export function whyLogged(
  id: TransactionId,
  { byParticipant }: EnlistedBranches,
  { hasLogOperations, hasReadId }: TransactionUse,
): string | undefined {
  const always = whyAlwaysLogged(id, hasLogOperations)
  if (always !== undefined) return always
  const writers = [...byParticipant.values()].filter(({ written }) => written !== false)
  if (writers.length > 1) return severalWriters(writers, !writers.some(({ written }) => written === undefined))
  return hasReadId && byParticipant.size > 1 ? 'its callback read tx.id' : undefined
}

/** Why the log decides a transaction in words, even if it has one branch (rules R17, R20). Undefined if one branch may decide. */
export function whyAlwaysLogged(id: TransactionId, hasLogOperations: boolean): string | undefined {
  if (parseId(id).mark === 'kept') return 'its id is an idempotency key'
  return hasLogOperations ? 'it depends on leases or settings' : undefined
}

/** @param isKnown whether all have reported it: participants of earlier releases report nothing, and count as writers */
export function severalWriters(
  branches: readonly { readonly participant: ParticipantName }[],
  isKnown: boolean,
): string {
  const names = branches.map(({ participant }) => participant).toSorted()
  return `${names.join(', ')} ${isKnown ? 'have' : 'may have'} done more than read`
}

/**
 * The branches that are to end before the commit, since they have only read as far as the client knows. With at most one other branch the transaction may
 * then be committed in one phase. There are none if the log decides in any case.
 */
export function branchesToEnd(
  id: TransactionId,
  branches: EnlistedBranches,
  use: TransactionUse,
): readonly OpenedBranch[] {
  const all = [...branches.byParticipant.values()]
  const mayEnd = all.length > 1 && whyLogged(id, branches, use) === undefined
  return mayEnd ? all.filter(({ written }) => written === false) : []
}

/** The branches that are left to commit: all but those that have ended. A branch without a reply is left, too, and has to vote (rules R1, R4). */
export function branchesLeft(
  called: readonly CalledBranch[],
  ends: ReadonlyMap<ParticipantName, BranchEnd>,
): readonly CalledBranch[] {
  return called.filter(({ participant }) => ends.get(participant) !== 'read-only')
}

/** The branches to which the client sends the outcome. A single branch that decides by itself knows it already. */
export function branchesWantingOutcome(
  id: TransactionId,
  { byParticipant }: EnlistedBranches,
  hasLogOperations: boolean,
): readonly OpenedBranch[] {
  if (byParticipant.size === 1 && whyAlwaysLogged(id, hasLogOperations) === undefined) return []
  return [...byParticipant.values()].filter(({ wantsOutcome }) => wantsOutcome)
}

/**
 * The branch whose last call can be sent with the commit request: the only one, if its participant commits it in one phase and knows such calls (rule R9).
 * That saves a message and its reply.
 */
export function branchForLastCall(
  id: TransactionId,
  { byParticipant }: EnlistedBranches,
  hasLogOperations: boolean,
): OpenedBranch | undefined {
  const [only, ...others] = byParticipant.values()
  if (only === undefined || others.length > 0 || whyAlwaysLogged(id, hasLogOperations) !== undefined) return undefined
  return only.takesLastCall && only.sent < maxCallsPerBranch ? only : undefined
}
