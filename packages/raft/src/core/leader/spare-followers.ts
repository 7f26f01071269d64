import type { LogIndex } from '../log/entry.ts'
import { lastIndexOf } from './log.ts'
import { majorityOf } from './quorum.ts'
import type { Leader, Progress, RaftState } from './state.ts'

// With `spareBatchMs`, a follower that no majority needs gets its entries in batches, which saves its messages and
// flushes. This only delays messages, so safety does not depend on it.

/** A follower that lacks this many entries gets them at once, so that one append and one flush stay small. */
const maxBatchEntries = 64

const none: ReadonlySet<Progress> = new Set()

/**
 * Returns the followers that get no append in this step. A batch leaves with the first new entry after half of
 * `spareBatchMs`, and without one after the whole time. The followers then race for the same entry, and the ones that
 * acknowledge it first get the next entries at once. So a stalled follower delays a commit by `spareBatchMs` at most,
 * and a slow one becomes a spare.
 */
export function chooseSpares(state: RaftState, role: Leader): ReadonlySet<Progress> {
  const { spareBatchMs } = state.settings
  if (spareBatchMs === undefined) return none
  const lastIndex = lastIndexOf(state.log)
  const hasNewEntry = lastIndex > role.offeredIndex
  role.offeredIndex = lastIndex
  if (role.sinceBatchMs < (hasNewEntry ? spareBatchMs / 2 : spareBatchMs) && isSteady(state))
    return sparesOf(state, role)
  if ([...role.followers.values()].some(({ nextIndex }) => nextIndex <= lastIndex)) role.sinceBatchMs = 0
  return none
}

/** Notes which follower has reached an index first. Call it before the progress is updated. */
export function noteMatch({ role, settings }: RaftState, progress: Progress, matchIndex: LogIndex): void {
  if (settings.spareBatchMs !== undefined && role.kind === 'leader' && matchIndex > progress.matchIndex)
    progress.matchOrder = ++role.matches
}

/** Whether the leader's own disk counts for the majority, and no change needs all followers to be up to date. */
function isSteady({ isVoter, log, commitIndex, transfer, shutdown, memberships }: RaftState): boolean {
  const isChanging = transfer !== undefined || shutdown !== undefined || memberships.length > 1
  return isVoter && !isChanging && log.durableIndex >= commitIndex
}

/** The voters that are left when the leader and the followers that are furthest ahead form a majority. */
function sparesOf({ log }: RaftState, { followers }: Leader): ReadonlySet<Progress> {
  const voters = [...followers.values()].filter(({ votes }) => votes)
  const ranked = voters
    .filter(({ mode, pages }) => mode === 'replicate' && pages === undefined)
    .toSorted((one, other) => other.matchIndex - one.matchIndex || one.matchOrder - other.matchOrder)
  const spares = ranked.slice(majorityOf(voters.length + 1) - 1)
  return new Set(spares.filter(({ nextIndex }) => lastIndexOf(log) - nextIndex < maxBatchEntries))
}
