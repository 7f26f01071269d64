import {
  type Ack,
  type HazardReport,
  type ParticipantName,
  parseId,
  type ReportedHazard,
  type Sweep,
} from '@verdict/protocol'
import { isCounted } from '../core/inquiry.ts'
import { isNewHazard } from '../core/machine/decisions.ts'
import { formatOf, lateHazardsFormat } from '../core/machine/format.ts'
import { isEndAwaited, isRecordOf, recordOf, type StoredRecord } from '../core/machine/records.ts'
import { hadAcknowledgedBeforeRestore, mayLackRow } from '../core/machine/restore-commands.ts'
import { horizonOf, isUnaccounted } from '../core/machine/retention.ts'
import type { Deliveries } from './deliveries.ts'
import type { LeaderContext } from './leader-context.ts'

/** For each outcome, the hazard of a participant that has done the opposite. */
const opposites = { committed: 'committed-met-aborted', aborted: 'aborted-met-committed' } as const

/**
 * Handles what participants report about an outcome (rules R8, R16). Acknowledgements are kept in memory, and logged
 * once all have arrived. If any message shows that a participant could not apply the outcome, or did the opposite, a
 * hazard is recorded.
 */
export class Acknowledgements {
  readonly #context: LeaderContext
  readonly #deliveries: Deliveries

  constructor(context: LeaderContext, deliveries: Deliveries) {
    this.#context = context
    this.#deliveries = deliveries
  }

  acknowledged(participant: ParticipantName, ack: Ack): void {
    const { space, propose, reportMismatch } = this.#context
    const { id, digest, applied } = ack
    this.#deliveries.acknowledged(participant, ack)
    // The usual case: the outcome is being delivered, and has no hazards.
    if (this.#deliveries.isUsual(id, applied)) return
    const record = recordOf(space, id)
    if (record !== undefined && !isRecordOf(record, digest))
      reportMismatch(participant, `it acknowledges another list of transaction ${id} than the one that is recorded`)
    if (record === undefined || !isRecordOf(record, digest) || formatOf(space) < lateHazardsFormat) return
    if (applied !== record.outcome) this.#contradicted(record, participant, `Acknowledged ${applied}.`)
    else if (isEndAwaited(record, participant)) {
      // If the proposal fails, the participant acknowledges again after the next outcome or inquiry.
      propose({ kind: 'ended', id, participant }).catch(() => undefined)
    }
  }

  /** Treats a committed row that its participant wants to delete as an acknowledgement of the commit (rule R12). */
  swept(participant: ParticipantName, instance: Sweep['instance'], { id, digest, token }: Sweep['rows'][number]): void {
    const record = recordOf(this.#context.space, id)
    if (record === undefined) return
    if (record.outcome === 'aborted' && formatOf(this.#context.space) >= lateHazardsFormat) {
      this.#contradicted(record, participant, `Its row is committed, under digest ${digest} and token ${token}.`)
    } else if (isCounted(record, participant, token)) {
      this.acknowledged(participant, { type: 'ack', id, digest, instance, applied: 'committed' })
    }
  }

  hazard(participant: ParticipantName, report: HazardReport): void {
    const { id, digest, kind, note } = report
    const { space } = this.#context
    const record = recordOf(space, id)
    const confirm = (): void => this.#confirmHazard(participant, report)
    if (record === undefined || !isRecordOf(record, digest)) confirm()
    else if (kind === 'effects-lost' && hadAcknowledgedBeforeRestore(space, record, participant)) {
      // Without its row the participant cannot acknowledge again, so the transaction would never be settled.
      this.#deliveries.acknowledged(participant, { id, digest, applied: 'committed' })
      confirm()
    } else this.#record(record, participant, kind, note, confirm)
  }

  #contradicted(record: StoredRecord, participant: ParticipantName, note: string): void {
    this.#record(record, participant, opposites[record.outcome], note, () => undefined)
  }

  #record(
    record: StoredRecord,
    participant: ParticipantName,
    kind: ReportedHazard,
    note: string,
    confirm: () => void,
  ): void {
    const { space, propose, observe } = this.#context
    const { id } = record
    if (!isNewHazard(space, record, participant, kind)) {
      confirm()
      return
    }
    propose({ kind: 'hazard', id, participant, hazard: kind, note }).then(
      (applied) => {
        confirm()
        // The transaction may have been settled, or the hazard recorded, before this report was applied.
        if (applied.kind !== 'recorded' || applied.record.hazards.length === 0) return
        observe({ kind: 'hazard', id, hazard: { participant, kind, note } })
        this.#deliveries.hazardRecorded(applied.record)
      },
      // The participant repeats its report until the group confirms it.
      () => undefined,
    )
  }

  /**
   * Confirms a hazard, so that the participant stops reporting it. The hazard must be recorded, or the record of its
   * transaction deleted.
   */
  #confirmHazard(participant: ParticipantName, { id, kind, instance }: HazardReport): void {
    if (instance === undefined) return
    const { space, publisher } = this.#context
    const horizon = horizonOf(space)
    const record = recordOf(space, id)
    const isNoted =
      record &&
      (record.hazards.some((recorded) => recorded.participant === participant && recorded.kind === kind) ||
        (kind === 'effects-lost' &&
          (mayLackRow(space, record, participant) || hadAcknowledgedBeforeRestore(space, record, participant))))
    // A restored group may still recover the transaction's record and would record the hazard then, so it does not
    // confirm yet.
    if (isNoted ?? (parseId(id).epoch <= horizon && !isUnaccounted(space, id))) {
      publisher.send(participant, instance, { type: 'hazardNoted', id, kind, horizon })
    }
  }
}
