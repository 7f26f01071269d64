import type { LocalInstance } from '@verdict/context'
import { type ParticipantName, type Reason, reasonCodes } from '@verdict/protocol'
import { shortLived } from '@verdict/protocol/internal'
import type { Timer } from '@verdict/runtime'
import { anySignal } from '../abort-signal.ts'
import { isTransactionAborted, TransactionAborted } from '../core/errors.ts'
import { cancelled, type Plan } from '../core/options.ts'
import { onClientLeft } from '../health/current-route.ts'
import type { ClientContext } from '../requests/group.ts'
import { afterAcceptBacklog, watchAcceptBacklog } from './accept-backlog.ts'
import type { Limits, SlotResult } from './core/slot-queue.ts'
import { refusalError, refusalReason, reportOverload } from './refusal.ts'
import { keyTarget, type SlotClaim, type Target } from './transaction-queue.ts'

/**
 * The first calls that may wait for a reply of one other service, whose capacity a client does not know. By default one
 * instance runs the lower number of branches, and lets the higher number wait.
 */
const remoteLimits: Limits = { slots: 1_024, spareSlots: 3, minSlots: 64 }

/** How long a callback keeps a slot that it got in advance without using it. */
const unusedSlotMs = 50

const waitCauses = { key: 'queue-key', own: 'queue-database', remote: 'queue-service' } as const

/** Resolves with the reason if the transaction gets no slot. Undefined if it need not wait. */
type SlotWait = Promise<Reason | undefined> | undefined

/**
 * Takes one attempt of a transaction through the queues. It needs a slot of its key if it has the option `queue`, and
 * a slot of the first database or service that it uses. It has no branch while it waits for either.
 */
export class Ticket {
  /** Whether it has passed the queue with a spare slot. Its branches may then use the spare slots of instances. */
  hasSpareSlot = false
  /** Why the transaction got no slot. */
  refusal: Reason | undefined
  readonly #context: ClientContext
  readonly #plan: Plan
  readonly #claims = new Set<SlotClaim>()
  /** The claim at the first database or service. */
  #first: SlotClaim | undefined
  #hasCalled = false
  #firstCalled: string | undefined
  #isReported = false
  #firstWait: SlotWait
  #unusedTimer: Timer | undefined
  /** Set during a wait. The wait then resolves with the result of the callback. */
  #endWait: ((result: () => Reason | SlotWait) => void) | undefined
  #stopWatching: (() => void) | undefined

  constructor(context: ClientContext, plan: Plan) {
    this.#context = context
    this.#plan = plan
  }

  /** Waits for the slots that are needed in advance, runs the attempt, and frees all slots. */
  async run<T>(attempt: () => Promise<T>): Promise<T> {
    const keyed = keyTarget(this.#plan)
    try {
      if (keyed !== undefined && (await this.#waitFor(this.#claim(keyed)))) throw this.error()
      const crowded = this.#context.queue.crowdedTarget(this.#plan.lane)
      if (crowded !== undefined) {
        this.#first = this.#claim(crowded)
        if (await this.#waitFor(this.#first)) throw this.error()
        this.#unusedTimer = this.#context.world.clock.after(unusedSlotMs, () => this.#release(this.#first, 'unused'))
      }
      const result = await attempt()
      this.#context.queue.noteSuccess(this.#plan.lane, this.#firstCalled)
      this.end('success')
      return result
    } catch (error) {
      this.end(isTransactionAborted(error) ? resultOf(error.reason) : 'other')
      throw error
    }
  }

  /**
   * Called before each call. The first call claims a slot, and parallel calls wait for the same slot.
   * @param name the participant, or all participants of a `submit`
   * @param own the instance, if the branch will be in this process
   */
  beforeCall(name: string, own?: LocalInstance): SlotWait {
    // A parallel call may be slow, and the own database would be occupied for longer if both began only with its slot.
    if (own === undefined && this.#first?.target.kind === 'own') this.#endWait?.(() => this.#claimFirst(name, own))
    if (this.#hasCalled) return this.#firstWait
    this.#hasCalled = true
    this.#firstCalled = name
    this.#unusedTimer?.cancel()
    const kind = own === undefined ? 'remote' : 'own'
    const early = this.#first
    if (early?.target.kind === kind && early.target.name === name && this.#claims.has(early)) return undefined
    this.#release(early, 'unused')
    // A transaction that has had a slot does not go to the end of the queue again.
    this.#firstWait = this.#claimFirst(name, own, early && 'first')
    return this.#firstWait
  }

  #claimFirst(name: string, own: LocalInstance | undefined, position?: 'first'): SlotWait {
    this.#release(this.#first, 'other')
    this.#first = this.#claim({ kind: own ? 'own' : 'remote', name, limits: own?.limits ?? remoteLimits }, position)
    return this.#waitFor(this.#first)
  }

  /** Frees the slot of another service at its first reply, because from then on its own capacity is the limit. */
  replied(participant: ParticipantName, failure: Reason | undefined): void {
    if (this.#first?.target.kind === 'remote' && this.#first.target.name === participant)
      this.#release(this.#first, resultOf(failure))
  }

  /** Frees the slot of a database in this process, whose branch may end long before the transaction returns. */
  branchEnded(participant: ParticipantName, failure: Reason | undefined): void {
    if (this.#first?.target.name === participant) this.#release(this.#first, resultOf(failure))
  }

  /** Frees all slots. Idempotent. */
  end(result: SlotResult): void {
    this.#hasCalled = true
    this.#endWait?.(() => cancelled)
    this.#stopWatching?.()
    this.#unusedTimer?.cancel()
    for (const claim of this.#claims) this.#release(claim, result)
  }

  /** Returns the error for a transaction that was refused or cancelled while it waited. */
  error(): Error {
    if (this.refusal !== undefined) return refusalError(this.#plan, this.refusal)
    return new TransactionAborted(this.#plan.id, cancelled, false, { cause: this.#plan.signal?.reason })
  }

  #claim(target: Target, position?: 'first'): SlotClaim {
    const { lane, begunAtMs, budgetMs } = this.#plan
    const claim = this.#context.queue.claim(target, lane, begunAtMs + budgetMs, position)
    this.#claims.add(claim)
    return claim
  }

  #release(claim: SlotClaim | undefined, result: SlotResult): void {
    if (claim !== undefined && this.#claims.delete(claim)) this.#context.queue.release(claim, result)
  }

  /** @param parent is passed on, because a slot arrives in the context of the transaction that frees it */
  #waitFor(claim: SlotClaim, parent = this.#context.instrumentation.activeContext()): SlotWait {
    const { instrumentation } = this.#context
    this.#stopWatching ??= onClientLeft(() => this.#abandon())
    if (this.#takeSlot(claim)) {
      const wait = afterAcceptBacklog()?.then(() => (this.#claims.has(claim) ? undefined : cancelled))
      return wait && instrumentation.wait('new-connections', this.#plan.waits, wait, parent)
    }
    const endSpan = instrumentation.beginWait(waitCauses[claim.target.kind], this.#plan.waits, parent)
    const { clock } = this.#context.world
    const { promise, resolve } = Promise.withResolvers<Reason | undefined>()
    const cancellation = this.#plan.signal && anySignal(this.#plan.signal)
    const end = (result: () => Reason | SlotWait): void => {
      endSpan()
      timer.cancel()
      cancellation?.dispose()
      claim.onSlot = this.#endWait = undefined
      resolve(result())
    }
    const stop = (reason: Reason): void => {
      end(() => reason)
      this.#release(claim, resultOf(reason))
    }
    const check = (): void => {
      const leftMs = claim.queue.latestStartMs(claim) - clock.nowMs()
      if (leftMs >= 1) timer = clock.after(leftMs, check)
      else stop(this.#refuse(claim))
    }
    let timer = clock.after(Math.max(0, claim.endsAtMs - claim.enteredAtMs) / 2, check)
    claim.onSlot = shortLived(() => end(() => this.#waitFor(claim, parent)))
    this.#endWait = end
    cancellation?.signal.addEventListener('abort', () => stop(cancelled))
    if (cancellation?.signal.aborted) stop(cancelled)
    return promise
  }

  /** Returns whether the claim has a slot, and records its kind. */
  #takeSlot(claim: SlotClaim): boolean {
    const slot = claim.queue.slotOf(claim)
    this.hasSpareSlot = slot === 'spare'
    return slot !== undefined
  }

  #abandon(): void {
    watchAcceptBacklog()
    if (this.#endWait !== undefined) this.#reportOverload()
    for (const claim of this.#claims) claim.queue.noteLoss(claim, this.#context.world.clock.nowMs())
  }

  #refuse({ target }: SlotClaim): Reason {
    this.#reportOverload()
    this.refusal = refusalReason(target, this.#plan)
    return this.refusal
  }

  #reportOverload(): void {
    if (!this.#isReported) reportOverload(this.#context, this.#plan.route)
    this.#isReported = true
  }
}

function resultOf(failure: Reason | undefined): SlotResult {
  if (failure === undefined) return 'success'
  if (failure.code === reasonCodes.overloaded) return 'overloaded'
  return failure.code === reasonCodes.budgetSpent ? 'too-slow' : 'other'
}
