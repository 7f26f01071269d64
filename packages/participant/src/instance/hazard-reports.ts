import type { ReportedHazard, TransactionId } from '@verdict/protocol'
import type { Timer } from '@verdict/runtime'
import { backoffMs } from '@verdict/runtime/internal'
import type { InstanceContext } from './instance-context.ts'
import type { JournalCleanup } from './journal-cleanup.ts'

interface Report {
  readonly kind: ReportedHazard
  readonly timer: Timer
}

/**
 * Repeats reports of hazards until their groups confirm them (rule R16). Without that a lost report would be the last one, since a group
 * does not resend a settled outcome. Before each report the outcome is applied again: the missing data may have been restored.
 */
export class HazardReports {
  readonly #context: InstanceContext
  readonly #cleanup: JournalCleanup
  readonly #unconfirmed = new Map<TransactionId, Report>()

  constructor(context: InstanceContext, cleanup: JournalCleanup) {
    this.#context = context
    this.#cleanup = cleanup
  }

  /** Begins to report a hazard. `again` applies the outcome once more. Returns false if this call comes from such a repetition. */
  begin(id: TransactionId, kind: ReportedHazard, again: () => void): boolean {
    const known = this.#unconfirmed.get(id)
    if (known?.kind === kind) return false
    this.ended(id)
    if (this.#unconfirmed.size >= this.#context.settings.maxReports) this.#context.dropped('maxReports')
    else this.#wait(id, kind, again, 0)
    return true
  }

  /** The group has recorded the hazard. */
  confirmed(id: TransactionId, kind: ReportedHazard): void {
    if (this.#unconfirmed.get(id)?.kind === kind) this.ended(id)
  }

  /** The hazard is over. */
  ended(id: TransactionId): void {
    this.#unconfirmed.get(id)?.timer.cancel()
    this.#unconfirmed.delete(id)
  }

  stop(): void {
    for (const id of [...this.#unconfirmed.keys()]) this.ended(id)
  }

  #wait(id: TransactionId, kind: ReportedHazard, again: () => void, times: number): void {
    const { world, settings } = this.#context
    const pauseMs = backoffMs(settings.inquiryPauseMs, times, settings.maxStuckRetryMs)
    const timer = world.clock.after(pauseMs, () => {
      this.#unconfirmed.delete(id)
      // The group may have deleted the record of a transaction that old, and groups before 0.2 never confirm. Some attempts are made all
      // the same: a restored participant may have to learn first that the transaction was committed.
      if (times >= triesWhenExpired && this.#cleanup.isExpired(id)) return
      this.#wait(id, kind, again, times + 1)
      again()
    })
    this.#unconfirmed.set(id, { kind, timer })
  }
}

/** Attempts for a transaction at or below the horizon. They take five minutes. */
const triesWhenExpired = 10
