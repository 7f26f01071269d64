import type { Decision, Epoch, Outcome, ParticipantName, TransactionId } from '@verdict/protocol'
import type { LogIndex, StateSpace } from '@verdict/raft'
import type { CommandOf } from './command.ts'
import { endAllSessions } from './coordination/claims.ts'
import { putRecord, recordOf, type StoredRecord, unsettled } from './records.ts'
import { epochOf, isUnaccounted, skipToEpoch } from './retention.ts'
import { type ReadableSpace, StoredValue } from './stored-value.ts'

/**
 * The decisions in the old log of a restored group, which may not have been committed. Each is retained until its
 * transaction has an outcome.
 */
export const logTailOutcomes: StoredValue<Outcome, [TransactionId]> = new StoredValue((id) => `later/${id}`)

/** Records that are read at a time. */
const page = 1_000

/**
 * Turns the state of a backup into that of a restored group (rule R13). Decisions after the backup are unknown. So the
 * group continues in an epoch that no earlier id can have. Earlier transactions without a record are unaccounted: only
 * a participant's row or an operator decides them.
 */
export function restore(
  space: StateSpace,
  { skippedEpochs, keptEpochs, rowsSinceMs, later = [] }: CommandOf<'restore'>,
): void {
  // A participant that had not acknowledged may have done so since, and have deleted its row. If it received the
  // outcome again, it would report lost effects. Young outcomes are sent again all the same, since a database may have
  // lost its branch in the same accident.
  let after: string | undefined
  for (;;) {
    const { records, last } = unsettled(space, page, after)
    for (const record of records) {
      const how = record.decidedAtMs < rowsSinceMs ? ({ restored: true } as const) : ({ retold: true } as const)
      putRecord(space, { ...record, ...how }, record)
    }
    if (last === undefined) break
    after = last
  }
  endAllSessions(space)
  const epoch = (epochOf(space) + skippedEpochs) as Epoch
  skipToEpoch(space, epoch, (epoch + keptEpochs) as Epoch)
  for (const { id, outcome } of later) logTailOutcomes.put(space, outcome, id)
}

/**
 * Records the outcome of an unaccounted transaction, or adds a participant that has reported its row to an existing
 * record. Undefined for any other transaction.
 */
export function recover(space: StateSpace, index: LogIndex, decision: Decision): StoredRecord | undefined {
  const { id, actor, outcome } = decision
  const existing = recordOf(space, id)
  const reporter = outcome === 'committed' && actor.kind === 'holder' ? actor.participant : undefined
  if (existing !== undefined) {
    if (reporter === undefined || !isNewRow(existing, reporter)) return existing
    return putRecord(space, { ...existing, ended: [...(existing.ended ?? []), reporter] }, existing)
  }
  if (!isUnaccounted(space, id)) return undefined
  if (logTailOutcomes.get(space, id) !== undefined) logTailOutcomes.delete(space, id)
  const ended = reporter === undefined ? {} : { ended: [reporter] }
  return putRecord(space, { ...decision, settled: false, hazards: [], index, restored: true, ...ended })
}

/** Whether it is not recorded yet that a participant has a committed row. */
export function isNewRow(record: StoredRecord | undefined, participant: ParticipantName): boolean {
  if (record === undefined) return true
  return record.restored === true && record.outcome === 'committed' && !record.ended?.includes(participant)
}

/**
 * Whether a participant may have deleted its row of a recorded commit. Only a restored group allows that: elsewhere a
 * missing row is lost.
 */
export function mayLackRow(space: ReadableSpace, record: StoredRecord, participant: ParticipantName): boolean {
  const { id, outcome, settled, restored, retold } = record
  if (outcome !== 'committed' || !isUnaccounted(space, id)) return false
  return restored ? !isNewRow(record, participant) : settled && !retold
}

/**
 * Whether a participant without a hazard had acknowledged this commit before the last restore, because the record was
 * settled then. The participant may have deleted its row, although a hazard of another participant has since made the
 * record unsettled again.
 *
 * Only the leader uses this. `mayLackRow` also decides how an entry is applied, so extending it would need a new
 * format.
 */
export function hadAcknowledgedBeforeRestore(
  space: ReadableSpace,
  { id, outcome, restored, retold, hazards }: StoredRecord,
  participant: ParticipantName,
): boolean {
  const wasSettled = outcome === 'committed' && isUnaccounted(space, id) && !restored && !retold
  return wasSettled && !hazards.some((hazard) => hazard.participant === participant)
}
