import { restoreEpochOf } from '@verdict/coordinator/internal'
import type { LogStore, ReplicaId } from '@verdict/raft'

/**
 * Returns the epoch of the last restore in the log of a store, or 0 if there was none. A new store replays the log from
 * its start, so the result is undefined until the store has applied the entry that added its replica.
 */
export function readRestoreEpoch(store: LogStore, replica: ReplicaId): number | undefined {
  const { voters, learners } = store.state.membership
  return voters.includes(replica) || learners.includes(replica) ? (restoreEpochOf(store) ?? 0) : undefined
}
