import {
  cutReason,
  decodePayload,
  describeError,
  type Operation,
  type ParticipantName,
  type Payload,
  type Reason,
  reasonCodes,
  type TransactionId,
} from '@verdict/protocol'
import {
  isPauseMs,
  maxBarrierMs,
  maxPreparedPerParticipant,
  type SnapshotStep,
  snapshotOperation,
  snapshotSteps,
} from '@verdict/protocol/internal'
import type { OpenBranch } from '../contract/open-branch.ts'
import { type Resource, ResourceRefusal } from '../contract/resource.ts'
import type { BranchSnapshot } from '../contract/snapshot.ts'

/** The reason of an operation that defers a call or registers a callback in a snapshot. */
export const neverCommitted: Reason = {
  code: reasonCodes.resourceRefused,
  message:
    'A snapshot is never committed, so an operation in it can use neither after nor afterCommit. Use a transaction instead.',
  retryable: false,
}

/** The participant's part of snapshots: a branch whose first calls are the steps that open a snapshot. */
export class SnapshotBranch {
  readonly #participant: ParticipantName
  readonly #resource: Resource<object>
  readonly #snapshot: BranchSnapshot | undefined
  /** How long each step behind the gate may take. */
  #maxPauseMs: number = maxBarrierMs

  constructor(participant: ParticipantName, resource: Resource<object>, branch: OpenBranch<object>) {
    this.#participant = participant
    this.#resource = resource
    this.#snapshot = branch.snapshot?.()
  }

  /**
   * Returns the work that runs instead of call `n`, or undefined once the snapshot is open. A failed call ends the
   * branch, so no step is skipped.
   */
  stepFor(n: number, { name, args }: Operation): (() => Promise<unknown>) | undefined {
    const step = snapshotSteps[n - 1]
    if (step === undefined) return undefined
    return async () => {
      if (name !== snapshotOperation || this.#readStep(args) !== step)
        throw refusal(reasonCodes.invalidInput, `Call ${n} of a snapshot must be the step ${step}.`, false)
      if (this.#snapshot === undefined)
        throw refusal(
          reasonCodes.resourceRefused,
          `The resource of ${this.#participant} does not support snapshots.`,
          false,
        )
      if (step === 'join') return await this.#snapshot.join()
      try {
        return step === 'close' ? await this.#close(this.#snapshot) : await this.#snapshot[step]()
      } catch (error) {
        throw this.#spoiled(step, error)
      }
    }
  }

  /** Why the value of the call that has just ended must not be used. Never rejects. */
  async findRefusal(): Promise<Reason | undefined> {
    try {
      return await this.#snapshot?.findRefusal?.()
    } catch (error) {
      return cutReason({ code: reasonCodes.resourceRefused, message: describeError(error), retryable: true })
    }
  }

  /** Returns the step that an input names, and notes the pause that it requests. */
  #readStep(args: Payload): unknown {
    const input = decodePayload(args, 'The step of a snapshot')
    const { step, maxPauseMs } = Object(input) as Record<string, unknown>
    if (step !== 'join' || !isPauseMs(maxPauseMs)) return input
    this.#maxPauseMs = maxPauseMs
    return step
  }

  /**
   * Any error behind the gate may come from its timeout. That is no failure of the service, so it gets a code that is
   * neither logged nor counted.
   */
  #spoiled(step: SnapshotStep, error: unknown): ResourceRefusal {
    if (error instanceof ResourceRefusal && !error.reason.retryable) return error
    const message = `${this.#participant} could not complete the step ${step}. ${describeError(error)}`
    return refusal(reasonCodes.snapshotSpoiled, message, true)
  }

  /**
   * Closes the gate, and lists the prepared branches. The list is read before the pin, so a decided commit is either in
   * the list or in the snapshot.
   */
  async #close(snapshot: BranchSnapshot): Promise<readonly TransactionId[]> {
    const [prepared] = await Promise.all([
      this.#resource.inDoubt(0, maxPreparedPerParticipant + 1),
      snapshot.close(this.#maxPauseMs),
    ])
    if (prepared.length <= maxPreparedPerParticipant) return prepared.map(({ id }) => id)
    const message = `It has more than ${maxPreparedPerParticipant} prepared branches, which is the limit for a snapshot (not configurable).`
    throw new Error(message)
  }
}

function refusal(code: string, message: string, retryable: boolean): ResourceRefusal {
  return new ResourceRefusal({ code, message, retryable })
}
