import { type BranchList, type CalledBranch, isLogBranch } from '@verdict/protocol'
import type { EnlistedBranches } from './enlisted-branches.ts'

/**
 * The branches that the owner may ask for their votes (rule R35): all of the list, or none. One branch that needs the leader's `prepare` would delay the
 * commit as much as all.
 */
export function branchesToAsk(list: BranchList, { byParticipant }: EnlistedBranches): readonly CalledBranch[] {
  const willing = list.filter(
    (branch): branch is CalledBranch =>
      branch.kind === 'called' && !isLogBranch(branch) && byParticipant.get(branch.participant)?.takesSeal === true,
  )
  return willing.length === list.length ? willing : []
}
