import { type BranchList, type CalledBranch, isLogBranch } from '@verdict/protocol'
import type { EnlistedBranches } from './enlisted-branches.ts'

/**
 * Returns the branches that the owner may ask for votes directly (rule R35). This is either the whole list or nothing,
 * because no time is saved if even one branch must wait for the leader's `prepare`.
 */
export function branchesToAsk(list: BranchList, { byParticipant }: EnlistedBranches): readonly CalledBranch[] {
  const willing = list.filter(
    (branch): branch is CalledBranch =>
      branch.kind === 'called' && !isLogBranch(branch) && byParticipant.get(branch.participant)?.takesSeal === true,
  )
  return willing.length === list.length ? willing : []
}
