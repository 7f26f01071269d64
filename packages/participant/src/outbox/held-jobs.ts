import { type CallKey, parseId, type Reason, reasonCodes, type TransactionId } from '@verdict/protocol'
import { transactionOfCall } from '@verdict/protocol/internal'
import { invariant, withTimeLimit } from '@verdict/runtime/internal'
import type { CallTry } from '../contract/deferred-call-store.ts'
import { type Confirmations, confirmWithinMs, type Wait } from './confirmations.ts'
import type { OutboxHost } from './host.ts'

/** How long a claimed job keeps its slot while it waits. Otherwise, the worker would claim a whole backlog at once. */
const inSlotMs = 200

/** Limit on the claimed jobs without a slot. A crash costs each of them an attempt. */
const maxClaims = 100

const postponed: Reason = {
  code: reasonCodes.lockTimeout,
  message: 'The call has not started, because it waits until every service has applied the commit of its transaction.',
  retryable: true,
}

/** The transaction from which a job descends. The id of a schedule's run has the epoch 0, and names none. */
export function originOf(key: CallKey): TransactionId | undefined {
  const id = transactionOfCall(key)
  return parseId(id).epoch === 0 ? undefined : id
}

interface HeldJob {
  readonly hasWaitEnded: boolean
  readonly hasWaited: boolean
  readonly hasOneAttempt: boolean
  /** Whether `maxClaims` jobs already wait in memory. */
  readonly isFull: boolean
}

/** Where a claimed job waits after its first `inSlotMs`. Only a job that waits in its row gives up its claim. */
function whereToWait(job: HeldJob): 'nowhere' | 'row' | 'slot' | 'memory' {
  if (job.hasWaitEnded || job.hasWaited) return 'nowhere'
  // A crash would fail a job with one attempt if it kept its claim.
  if (job.hasOneAttempt) return 'row'
  return job.isFull ? 'slot' : 'memory'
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
   * @param resume called when a job that has kept its claim needs a slot again
   * @returns whether the job may start now, or has left its slot to wait elsewhere
   */
  async holdClaimed(
    claim: CallTry,
    { isPolled, hasOneAttempt }: { readonly isPolled: boolean; readonly hasOneAttempt: boolean },
    resume: () => void,
  ): Promise<'ready' | 'left'> {
    const { clock } = this.#host.world
    const id = originOf(claim.key)
    const isFull = (): boolean => this.claims.size >= maxClaims
    // While the group is silent, the waits of a large backlog must not add up.
    const { isSilent } = this.#confirmations
    const wait = id && !(isSilent && isFull()) && this.#confirmations.wait(id)
    if (!wait) return 'ready'
    // New jobs and retries have had their wait, and ask only so that they are not counted by mistake.
    const hasWaited = !isPolled || claim.tries > 1
    const leftMs = isSilent && !hasWaited && !hasOneAttempt ? 0 : wait.beganAtMs + inSlotMs - clock.nowMs()
    const hasEnded = await withTimeLimit(clock, Math.max(0, leftMs), () => wait.ended.promise.then(() => true))
    const where = whereToWait({ hasWaitEnded: hasEnded === true, hasWaited, hasOneAttempt, isFull: isFull() })
    if (where === 'nowhere') return 'ready'
    if (where === 'row' && (await this.giveBack(claim))) return 'left'
    // A job that could not return to its row stays in its slot too.
    if (where !== 'memory') return await wait.ended.promise.then(() => 'ready' as const)
    invariant(!hasOneAttempt, 'a job that waits in memory has another attempt')
    invariant(this.claims.size < maxClaims, 'the jobs that wait in memory stay within their limit')
    this.claims.set(claim.key, claim)
    void this.#resumeAfter(wait, resume)
    return 'left'
  }

  /** Ends a claim without a run, so that the job waits in its row. Returns whether that has succeeded. */
  async giveBack(claim: CallTry): Promise<boolean> {
    this.claims.delete(claim.key)
    const state = { state: 'waiting', pauseMs: confirmWithinMs, reason: postponed } as const
    return (await this.#host.facts.calls?.settle(claim, state).catch(() => false)) === true
  }

  async #resumeAfter({ ended }: Wait, resume: () => void): Promise<void> {
    this.#waiting += 1
    await ended.promise
    this.#waiting -= 1
    resume()
    this.#host.changed()
  }
}
