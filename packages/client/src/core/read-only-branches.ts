import {
  type CalledBranch,
  maxCallsPerBranch,
  type ParticipantName,
  parseId,
  type TransactionId,
} from '@verdict/protocol'
import type { EnlistedBranches, OpenedBranch } from './enlisted-branches.ts'

/** A branch's reply to `finish`: `read-only` if the branch has ended, or `written` if it has written and stays open. */
export type BranchEnd = 'read-only' | 'written'

/** What a transaction has used besides its branches. */
export interface TransactionUse {
  /** Whether it depends on leases or settings, or changes settings. */
  readonly hasLogOperations: boolean
  /** Whether its callback has read `tx.id` before it returned. */
  readonly hasReadId: boolean
  /** If so, a branch that has only read must guard its reads until the writer is decided (rule R40). */
  readonly isSerializable?: boolean
}

/**
 * Explains why the transaction needs the log. Returns undefined if one branch can commit it in one phase after the
 * read-only branches have ended (rule R9).
 *
 * Reading `tx.id` requires the log, because the callback then knows the id before the outcome. If its process dies,
 * another process can only look up the id, and would mistake a missing record for a transaction that never committed.
 * Otherwise the caller gets the id from a receipt, whose `path` shows where the outcome is stored, or from a doubt,
 * which names the participant to ask. Operations also receive the id, but no participant knows whether it is the only
 * one.
 *
 * A transaction with a single participant commits in one phase even if the id was read, because the log records a list
 * of one branch only for a kept id.
 */
export function whyLogged(
  id: TransactionId,
  { byParticipant }: EnlistedBranches,
  { hasLogOperations, hasReadId, isSerializable }: TransactionUse,
): string | undefined {
  const always = whyAlwaysLogged(id, hasLogOperations)
  if (always !== undefined) return always
  const writers = [...byParticipant.values()].filter(({ written }) => written !== false)
  if (writers.length > 1) return severalWriters(writers, !writers.some(({ written }) => written === undefined))
  if (isSerializable && writers.length > 0 && byParticipant.size > 1) return 'it is serializable'
  return hasReadId && byParticipant.size > 1 ? 'its callback read tx.id' : undefined
}

/**
 * Explains why the transaction needs the log even with a single branch, or returns undefined if it does not (rules R17,
 * R20).
 */
export function whyAlwaysLogged(id: TransactionId, hasLogOperations: boolean): string | undefined {
  if (parseId(id).mark === 'kept') return 'its id is an idempotency key'
  return hasLogOperations ? 'it depends on leases or settings' : undefined
}

/**
 * @param isKnown whether all branches have reported that they wrote. A participant that omits `written` counts as a
 * writer.
 */
export function severalWriters(
  branches: readonly { readonly participant: ParticipantName }[],
  isKnown: boolean,
): string {
  const names = branches.map(({ participant }) => participant).toSorted()
  return `${names.join(', ')} ${isKnown ? 'have' : 'may have'} done more than read`
}

/**
 * Returns the branches that have reported only reads. Ending them before the commit leaves at most one branch, which
 * can commit in one phase. Returns an empty list if the transaction needs the log anyway.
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

/**
 * Returns the branches that still have to commit. A branch that has not confirmed its end is included, and must vote
 * (rules R1, R4).
 */
export function branchesLeft(
  called: readonly CalledBranch[],
  ends: ReadonlyMap<ParticipantName, BranchEnd>,
): readonly CalledBranch[] {
  return called.filter(({ participant }) => ends.get(participant) !== 'read-only')
}

/**
 * Returns the branches to which the client must send the outcome. A sole branch that commits in one phase already knows
 * it.
 */
export function branchesWantingOutcome(
  id: TransactionId,
  { byParticipant }: EnlistedBranches,
  hasLogOperations: boolean,
): readonly OpenedBranch[] {
  if (byParticipant.size === 1 && whyAlwaysLogged(id, hasLogOperations) === undefined) return []
  return [...byParticipant.values()].filter(({ wantsOutcome }) => wantsOutcome)
}

/**
 * Returns the branch whose last call can be sent with the commit request, which saves a round trip. It must be the only
 * branch, have answered a call, and commit in one phase (rule R9).
 */
export function branchForLastCall(
  id: TransactionId,
  { byParticipant }: EnlistedBranches,
  hasLogOperations: boolean,
): OpenedBranch | undefined {
  const [only, ...others] = byParticipant.values()
  if (only === undefined || others.length > 0 || whyAlwaysLogged(id, hasLogOperations) !== undefined) return undefined
  return only.answered > 0 && only.sent < maxCallsPerBranch ? only : undefined
}
