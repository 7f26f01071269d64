import { advanceRecovery, newRecovery, type Recovery } from '../../packages/participant/src/core/recovery.ts'
import { limits } from './limits.ts'

/** The branches in doubt of an instance, as plain data. The search chooses when the next inquiry is sent. */
export type BranchesInDoubt = Pick<Recovery, 'watched'>

export function noBranchesInDoubt(): BranchesInDoubt {
  return { watched: new Map() }
}

/** Advances the product's recovery core. Every inquiry is due, and every announcement is the first of its term. */
export function recover(
  { watched }: BranchesInDoubt,
  event: Parameters<typeof advanceRecovery>[1],
): { readonly doubts: BranchesInDoubt; readonly inquiries: ReturnType<typeof advanceRecovery> } {
  const recovery = newRecovery()
  for (const [id, entry] of watched) {
    recovery.watched.set(id, entry)
    recovery.timers.set(id, 0)
  }
  const inquiries = advanceRecovery(recovery, event, 0, limits)
  return { doubts: { watched: recovery.watched }, inquiries }
}
