import { parseId, type TransactionId } from './id.ts'
import { isLogBranch } from './log-operation.ts'
import type { ParticipantName } from './names.ts'

/**
 * Whether a transaction with these branches is committed in one phase (*lone*): it has one branch, and its id is no
 * kept id. Its participant decides it alone, by its own row (rule R9). The group decides all others, so no
 * transaction is decided by both.
 */
export function isOnePhase(id: TransactionId, branches: readonly { readonly participant: ParticipantName }[]): boolean {
  const [only, ...others] = branches
  return only !== undefined && others.length === 0 && !isLogBranch(only) && parseId(id).mark === 'once'
}

/**
 * Longest wait for a participant that has a one-phase commit in its journal. Only that participant replies, so a search
 * without a result takes this long.
 */
export const maxSearchMs = 1_000

/**
 * Returns the field of a `look` that requests a search of the participants' journals, for a caller that waits
 * `timeoutMs` for the reply. A kept id needs no search, because the group decides it.
 */
export function searchFor(id: TransactionId, timeoutMs: number): { readonly searchMs?: number } {
  const searchMs = Math.floor(Math.min(maxSearchMs, timeoutMs / 2))
  return parseId(id).mark === 'once' && searchMs > 0 ? { searchMs } : {}
}
