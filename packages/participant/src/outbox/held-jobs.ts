import { type CallKey, parseId, type Reason, reasonCodes, type TransactionId } from '@verdict/protocol'
import { transactionOfCall } from '@verdict/protocol/internal'
import { backoffMs, withTimeLimit } from '@verdict/runtime/internal'
import type { CallTry, DeferredCallStore } from '../contract/deferred-call-store.ts'
import type { Confirmations, Wait } from './confirmations.ts'
import type { OutboxHost } from './host.ts'

/** How long a claimed job keeps its slot while it waits. Otherwise, the worker would claim a whole backlog at once. */
const inSlotMs = 200

/** The same while some commit is late, so that the waits of many jobs do not add up. */
const brieflyInSlotMs = 10

/** Limit on the claimed jobs without a slot. A crash costs each of them an attempt. */
const maxClaims = 100

/** The range of the pause of a job that waits in its row. */
const firstPauseMs = 500
const longestPauseMs = 5_000

const postponed: Reason = {
  code: reasonCodes.lockTimeout,
  message:
    'The call has not started, because it waits until every service has applied the commit of its transaction, and its own database all earlier commits. Run `verdict status`.',
  retryable: true,
}

/**
 * Ends a claim without using up an attempt, so that the job waits in its row.
 * @returns the pause until the job is due again, unless another attempt has begun
 */
export async function postpone(store: DeferredCallStore, claim: CallTry): Promise<number | undefined> {
  const pauseMs = backoffMs(firstPauseMs, claim.forgiven, longestPauseMs)
  const isStored = await store.settle(claim, { state: 'waiting', pauseMs, reason: postponed, isPostponed: true })
  return isStored ? pauseMs : undefined
}

/** The transaction from which a job descends. The id of a schedule's run has the epoch 0, and names none. */
export function originOf(key: CallKey): TransactionId | undefined {
  const id = transactionOfCall(key)
  return parseId(id).epoch === 0 ? undefined : id
}

/** Keeps the jobs that wait for their commit out of the worker's slots, so that they delay no others (rule R39). */
export class HeldJobs {
  readonly #host: OutboxHost
  readonly #confirmations: Confirmations
  /** The claims of the jobs that have left their slots. */
  readonly claims: Map<CallKey, CallTry> = new Map()
  #waiting = 0

  constructor(host: OutboxHost, confirmations: Confirmations) {
    this.#host = host
    this.#confirmations = confirmations
  }

  get isEmpty(): boolean {
    return this.#waiting === 0
  }

  /** Calls `resume` when the new jobs of a transaction may be claimed, which may be at once. */
  holdNew(id: TransactionId | undefined, resume: () => void): void {
    const wait = id && this.#confirmations.wait(id)
    if (wait === undefined) resume()
    else void this.#resumeAfter(wait, resume)
  }

  /**
   * Lets a job wait after its claim, because a poll does not reveal its transaction.
   * @param mayKeepClaim whether the job may wait in memory. Otherwise its attempt postpones it.
   * @param resume called when a job that has kept its claim needs a slot again
   * @returns whether the wait is over, or the job has left its slot to wait in memory
   */
  async holdClaimed(claim: CallTry, mayKeepClaim: boolean, resume: () => void): Promise<'over' | 'left'> {
    const { clock } = this.#host.world
    const id = originOf(claim.key)
    const wait = id && this.#confirmations.wait(id)
    if (!wait) return 'over'
    const isAnyLate = Math.min(wait.beganAtMs, this.#confirmations.waitsSinceMs) + inSlotMs <= clock.nowMs()
    const limitMs = isAnyLate ? brieflyInSlotMs : inSlotMs
    const hasEnded = await withTimeLimit(clock, limitMs, () => wait.ended.promise.then(() => true))
    if (hasEnded || !mayKeepClaim || this.claims.size >= maxClaims) return 'over'
    this.claims.set(claim.key, claim)
    void this.#resumeAfter(wait, resume)
    return 'left'
  }

  /** Ends the claim of a job that has waited in memory. If that fails, a poll finds the job as interrupted. */
  async giveBack(claim: CallTry): Promise<void> {
    this.claims.delete(claim.key)
    const store = this.#host.facts.calls
    if (store !== undefined) await postpone(store, claim).catch(() => undefined)
  }

  async #resumeAfter({ ended }: Wait, resume: () => void): Promise<void> {
    this.#waiting += 1
    await ended.promise
    this.#waiting -= 1
    resume()
    this.#host.changed()
  }
}
