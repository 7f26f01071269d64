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
 * Repeats each hazard report until the group confirms it (rule R16). A group does not resend a settled outcome, so
 * nothing else would replace a lost report. The outcome is applied again before each report, because the missing data
 * may have been restored.
 */
export class HazardReports {
  readonly #context: InstanceContext
  readonly #cleanup: JournalCleanup
  readonly #unconfirmed = new Map<TransactionId, Report>()

  constructor(context: InstanceContext, cleanup: JournalCleanup) {
    this.#context = context
    this.#cleanup = cleanup
  }

  /**
   * Starts reporting a hazard. `again` applies the outcome once more. Returns false if the same hazard is already being
   * reported.
   */
  begin(id: TransactionId, kind: ReportedHazard, again: () => void): boolean {
    const known = this.#unconfirmed.get(id)
    if (known?.kind === kind) return false
    this.ended(id)
    if (this.#unconfirmed.size >= this.#context.settings.maxReports) this.#context.dropped('maxReports')
    else this.#wait(id, kind, again, 0)
    return true
  }

  /** Called when the group has recorded the hazard. */
  confirmed(id: TransactionId, kind: ReportedHazard): void {
    if (this.#unconfirmed.get(id)?.kind === kind) this.ended(id)
  }

  /** Stops reporting the hazard of this id. */
  ended(id: TransactionId): void {
    this.#unconfirmed.get(id)?.timer.cancel()
    this.#unconfirmed.delete(id)
  }

  stop(): void {
    for (const id of [...this.#unconfirmed.keys()]) this.ended(id)
  }

  #wait(id: TransactionId, kind: ReportedHazard, again: () => void, times: number): void {
    const { world, settings } = this.#context
    const pauseMs = backoffMs(settings.inquiryPauseMs, times, settings.maxHazardPauseMs)
    const timer = world.clock.after(pauseMs, () => {
      this.#unconfirmed.delete(id)
      // Give up on an expired transaction, because the group may have deleted its record. A few attempts are still
      // made, because a restored participant may first have to learn that the transaction was committed.
      if (times >= triesWhenExpired && this.#cleanup.isExpired(id)) return
      this.#wait(id, kind, again, times + 1)
      again()
    })
    this.#unconfirmed.set(id, { kind, timer })
  }
}

/** The number of attempts for a transaction at or below the horizon. Together they take five minutes. */
const triesWhenExpired = 10
