import type { LogPosition } from '@verdict/protocol/internal'
import type { LogIndex, LogStore } from '@verdict/raft'
import { OverlaySpace } from '@verdict/raft/internal'
import { decisions } from '../core/machine/decisions.ts'

/**
 * `behind`: the later copy has not applied the position. `diverged`: the earlier copy has entries after the position,
 * so they are not from the running group's log. `compacted`: the later copy has deleted entries in between.
 * `reconfigured`: the group's replicas have changed in between.
 */
export type ReplayResult = 'replayed' | 'behind' | 'diverged' | 'compacted' | 'reconfigured'

/**
 * Brings a copy of a replica's store to exactly one position of the log, with the entries of a later copy. No entry may
 * follow that position, because a restore would apply it.
 */
export async function replayLog(
  earlier: LogStore,
  later: LogStore,
  { index, term }: LogPosition,
): Promise<ReplayResult> {
  const { hardState, appliedIndex } = later.state
  // A store from before a restore has the group's id and another log, but never reaches the leader's term.
  if (appliedIndex < index || hardState.term < term) return 'behind'
  const from = earlier.state.appliedIndex
  if (from > index) return 'diverged'
  if (from < later.base.index) return 'compacted'
  const entries = from === index ? [] : later.read((from + 1) as LogIndex, index - from, Number.POSITIVE_INFINITY)
  if (entries.length !== index - from) throw new Error('broken invariant: a store has the entries after its base')
  if (entries.some(({ kind }) => kind === 'members')) return 'reconfigured'
  const space = new OverlaySpace(earlier)
  decisions.check?.(space)
  for (const entry of entries) if (entry.kind === 'command') decisions.apply(space, entry.index, entry.command)
  await earlier.write({ ...earlier.state, hardState, appliedIndex: index as LogIndex, entries, changes: space.take() })
  return earlier.lastIndex === index ? 'replayed' : 'diverged'
}
