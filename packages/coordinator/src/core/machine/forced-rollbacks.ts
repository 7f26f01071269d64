import type { Epoch, ParticipantName, Resolution, TransactionId } from '@verdict/protocol'
import type { StateSpace } from '@verdict/raft'
import { byEpoch, upToEpoch } from './records.ts'
import { type ReadableSpace, StoredValue, unpack } from './stored-value.ts'

type Branch = [TransactionId, ParticipantName]

const rollbacks = new StoredValue<Resolution, Branch>((id, participant) => `released/${id}/${participant}`)

const duePrefix = 'releases/'

/** The keys of forced rollbacks, by the epoch in which they were forced. */
const keysByEpoch = new StoredValue<string, [Epoch, ...Branch]>(
  (epoch, id, participant) => `${byEpoch(duePrefix, epoch)}${id}/${participant}`,
)

/**
 * Whether an operator has forced the rollback of a branch that the group has no outcome for, even if its store was
 * restored (rule R13).
 */
export function isRollbackForced(space: ReadableSpace, id: TransactionId, participant: ParticipantName): boolean {
  return rollbacks.get(space, id, participant) !== undefined
}

/**
 * Stores that a branch may be rolled back. It is retained as long as records of the present epoch, so that its
 * participant has that time to inquire.
 */
export function forceRollback(
  space: StateSpace,
  id: TransactionId,
  participant: ParticipantName,
  resolution: Resolution,
  epoch: Epoch,
): void {
  if (isRollbackForced(space, id, participant)) return
  rollbacks.put(space, resolution, id, participant)
  keysByEpoch.put(space, rollbacks.keyOf(id, participant), epoch, id, participant)
}

/** Whether there are forced rollbacks of this epoch or before. */
export function hasForcedRollbacks(space: ReadableSpace, upTo: Epoch): boolean {
  return upToEpoch(space, duePrefix, upTo, 1).length > 0
}

/** Deletes forced rollbacks of this epoch or before, at most `limit` of them. */
export function dropForcedRollbacks(space: StateSpace, upTo: Epoch, limit: number): void {
  for (const [indexKey, key] of upToEpoch(space, duePrefix, upTo, limit)) {
    space.delete(indexKey)
    space.delete(unpack<string>(key))
  }
}
