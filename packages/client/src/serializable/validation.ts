import type { LocalBranch } from '@verdict/context'
import { type ParticipantName, type Reason, reasonCodes } from '@verdict/protocol'
import type { CallQueue } from '../call-queue.ts'
import type { OpenedBranch } from '../core/enlisted-branches.ts'
import { isTransactionAborted } from '../core/errors.ts'
import { endReaders } from '../requests/end-readers.ts'
import type { TransactionState } from '../transaction-state.ts'

/**
 * Finds out whether a serializable transaction that has failed saw a consistent state (rule R40). Otherwise its error,
 * such as "insufficient funds", may rest on half of another commit, and is replaced by a serialization failure.
 */
export class Validation {
  readonly #state: TransactionState
  readonly #calls: CallQueue
  #result: Promise<Reason | undefined> | undefined

  constructor(state: TransactionState, calls: CallQueue) {
    this.#state = state
    this.#calls = calls
  }

  /**
   * Returns the retryable reason that replaces the failure, or undefined if the failure stands. Call it after
   * `rollbackReason` is set, and before the branches are released. Never rejects.
   */
  run(): Promise<Reason | undefined> {
    const interrupted = this.#state.interrupted.promise.catch((error: unknown) => reasonOfAbort(error))
    this.#result ??= Promise.race([this.#validateAll(), interrupted])
    return this.#result
  }

  async #validateAll(): Promise<Reason | undefined> {
    const state = this.#state
    const { rollbackReason } = state.branches
    if (rollbackReason?.code === reasonCodes.notSerializable) return rollbackReason
    if (rollbackReason?.retryable) return state.serializationFailure
    // A branch that is validated before another one has ended its reads proves nothing.
    await this.#calls.drained((participant) => this.#isAbandoned(participant))
    if (state.serializationFailure !== undefined) return state.serializationFailure
    const reasons = await Promise.all([...state.branches.byParticipant.values()].map((one) => this.#validate(one)))
    return reasons.find((reason) => reason?.retryable)
  }

  /**
   * Whether a participant has only a first call, on whose reads the failure cannot rest. Such a call has no result yet,
   * so its data can have left it only in a delegated call that has failed.
   */
  #isAbandoned(participant: ParticipantName): boolean {
    const { byParticipant, rollbackReason } = this.#state.branches
    const branch = byParticipant.get(participant)
    if (branch?.answered !== 0 || this.#calls.own.has(participant)) return false
    return branch.opening === undefined || rollbackReason?.participant === undefined
  }

  async #validate(branch: OpenedBranch): Promise<Reason | undefined> {
    const { context, plan, requests } = this.#state
    const { participant, opening, sent, answered } = branch
    const own = this.#calls.own.branchOf(participant)
    if (own !== undefined) return await validateOwn(own, participant)
    // A branch whose call was refused has validated itself.
    if (opening === undefined || sent !== answered) return undefined
    const ending = { ...plan, signal: requests.signal, branchHere: () => undefined }
    return await endReaders(context, ending, [branch], 'reads').then(() => undefined, reasonOfAbort)
  }
}

async function validateOwn(branch: LocalBranch, participant: ParticipantName): Promise<Reason | undefined> {
  const reason = await branch.validate?.()
  return reason && { ...reason, participant }
}

function reasonOfAbort(error: unknown): Reason | undefined {
  return isTransactionAborted(error) ? error.reason : undefined
}
