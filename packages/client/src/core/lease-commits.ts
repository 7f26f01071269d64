import type { BranchList, Found, LogOperation, TransactionId } from '@verdict/protocol'
import { strongerWait } from '@verdict/protocol/internal'
import { BoundedMap } from '@verdict/runtime/internal'
import { graceMs, type Plan } from './options.ts'

/** Far more commits than databases hold prepared. The oldest belong to leases that were not used again. */
const maxCommits = 4_096

interface LeaseCommit extends Pick<Plan, 'id' | 'wait'> {
  readonly holds?: Plan['holds']
  readonly list: BranchList
  readonly endsAtMs: number
}

/** The commits under leases that returned unapplied or in doubt. Their holder must not overwrite them (rule R21). */
export class LeaseCommits {
  readonly #commits = new BoundedMap<TransactionId, Required<LeaseCommit>>(maxCommits)

  /** Records a commit that some database may not show yet. */
  add({ id, wait, holds = [], list, endsAtMs }: LeaseCommit): void {
    if (holds.length > 0 && wait !== 'decided') this.#commits.set(id, { id, wait, holds, list, endsAtMs })
  }

  /** Returns the commits that a transaction has to see. */
  before({ id, holds, waitForCommits }: Plan, clientOption: Plan['waitForCommits']): LeaseCommit[] {
    if (strongerWait(waitForCommits, clientOption) === 'never') return []
    const isShared = (other: LogOperation): boolean => holds.some((hold) => isSameLease(hold, other))
    return [...this.#commits.values()].filter((commit) => commit.id !== id && commit.holds.some(isShared))
  }

  /** Returns whether the group's record shows that nothing of the commit is left to apply. */
  forgetIfOver({ id, endsAtMs }: LeaseCommit, found: Found, nowMs: number): boolean {
    // A commit without a record may still be collecting its votes, until its budget and the grace period have passed.
    const isOver = found.kind === 'recorded' ? found.settled || found.outcome === 'aborted' : nowMs > endsAtMs + graceMs
    if (isOver) this.#commits.delete(id)
    return isOver
  }
}

function isSameLease(one: LogOperation, other: LogOperation): boolean {
  return one.kind === 'hold' && other.kind === 'hold' && one.place === other.place && one.token === other.token
}
