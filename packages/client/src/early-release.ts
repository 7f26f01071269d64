import type { ParticipantName } from '@verdict/protocol'
import type { Timer } from '@verdict/runtime'
import type { CallQueue } from './call-queue.ts'
import type { LocalBranches } from './context/local-work.ts'
import { openings } from './core/enlisted-branches.ts'
import type { TransactionState } from './transaction-state.ts'

/**
 * How long the caller's code and running calls may keep using their branches after the first failure, for example for a
 * statement in a `catch` block.
 */
export const maxErrorHandlingMs = 1_000

/** The pause before branches that were in use are examined again. */
const recheckMs = 25

/**
 * Releases the branches of a transaction that has failed while its callback keeps running, for example in a retry
 * library (rule R5). A call that is running gets a moment to reply, because the callback may need an error response.
 * Later calls and queries are refused anyway.
 */
export class EarlyRelease {
  readonly #state: TransactionState
  readonly #calls: CallQueue
  readonly #local: LocalBranches
  readonly #released = new Set<ParticipantName>()
  #timer: Timer | undefined

  constructor(state: TransactionState, calls: CallQueue, local: LocalBranches) {
    this.#state = state
    this.#calls = calls
    this.#local = local
  }

  /** Called at the first failure. Most callbacks throw immediately, which cancels the timer before it fires. */
  start(): void {
    const { clock } = this.#state.context.world
    const untilMs = clock.nowMs() + maxErrorHandlingMs
    const check = (): void => {
      try {
        if (!this.#releaseUnused(clock.nowMs() >= untilMs)) this.#timer = clock.after(recheckMs, check)
      } catch {
        // The connection is closed. This counts as a lost message, and the branches time out.
      }
    }
    this.#timer = clock.after(0, check)
  }

  /** Releases all remaining branches when the transaction aborts. */
  finish(): void {
    this.#timer?.cancel()
    this.#release(() => true)
  }

  /** Returns whether nothing is left to release. */
  #releaseUnused(isOverdue: boolean): boolean {
    const { own } = this.#calls
    const isInUse = own.isInUse || this.#calls.isCallingOwnBranch || this.#state.callbacks.hasSavepoints
    if (isOverdue || !isInUse) own.release()
    if (isOverdue) this.#local.release()
    this.#release((participant) => !own.has(participant) && (isOverdue || !this.#calls.isCalling(participant)))
    const isCalling = [...this.#state.branches.byParticipant.keys()].some((one) => this.#calls.isCalling(one))
    return !isCalling && (isOverdue || !isInUse)
  }

  #release(isUnused: (participant: ParticipantName) => boolean): void {
    const { context, plan, branches } = this.#state
    for (const { participant, opening } of openings(branches)) {
      if (this.#released.has(participant) || !isUnused(participant)) continue
      const subject = context.subjects.call(participant, opening.instance, context.owner)
      context.inbox.notify(subject, { type: 'release', id: plan.id, token: opening.token })
      this.#released.add(participant)
    }
  }
}
