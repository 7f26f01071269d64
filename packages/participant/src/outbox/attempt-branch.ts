import { CommitCallbacks, captureContext, UnitOfWork } from '@verdict/context'
import { type Reason, reasonCodes, type TransactionId } from '@verdict/protocol'
import type { AttemptOutcome, BranchWaits, SendCall } from '@verdict/protocol/internal'
import type { OpenCall } from '../contract/deferred-call-store.ts'
import type { NewCall } from '../contract/new-call.ts'
import type { BranchHandle } from '../contract/run.ts'
import type { OutboxContext, RelayHandle } from './host.ts'
import { Promotion } from './promotion.ts'

/** The transaction's budget ends this much before the attempt's, because its reason names the service that is slow. */
const budgetMarginMs = 20

/**
 * The local transaction of an attempt, as its operation sees it. It commits alone, unless the operation calls a
 * service. The first call promotes it to a branch of a transaction (rule R43).
 */
export class AttemptBranch implements BranchHandle {
  readonly unit: UnitOfWork = new UnitOfWork()
  readonly callbacks: CommitCallbacks = new CommitCallbacks()
  readonly deferred: NewCall[] = []
  /** Sends the calls of the operation. Undefined if the attempt cannot become a transaction. */
  readonly send: SendCall | undefined
  readonly #context: OutboxContext
  readonly #id: TransactionId
  readonly #open: OpenCall
  readonly #endsAtMs: number
  readonly #ended = Promise.withResolvers<void>()
  /** The transaction begins in the attempt's context, so that its span is a child of the attempt's span. */
  readonly #inAttempt = captureContext()
  #promotion: Promotion | undefined
  #alwaysWaits = false
  #acceptsCalls = true

  /** @param id the id with which the session was opened */
  constructor(context: OutboxContext, id: TransactionId, open: OpenCall, endsAtMs: number) {
    this.#context = context
    this.#id = id
    this.#open = open
    this.#endsAtMs = endsAtMs
    const { relay, facts } = context
    const canPromote = relay !== undefined && facts.cannotPrepare === undefined && open.promote !== undefined
    this.send = canPromote ? (...call) => this.#send(relay, ...call) : undefined
  }

  get isOver(): boolean {
    return this.unit.outcome === 'committed'
  }

  get ended(): Promise<void> {
    return this.#ended.promise
  }

  get isOfSerializable(): boolean {
    return this.#context.isSerializable === true
  }

  get waits(): BranchWaits | undefined {
    return this.#promotion?.branch?.waits
  }

  get failure(): Reason | undefined {
    return this.#promotion?.branch?.failure
  }

  get promotedTo(): TransactionId | undefined {
    return this.#promotion?.branch?.id
  }

  /** Whether the operation has made its first call, but the transaction has not taken over yet. */
  get isBeginning(): boolean {
    return this.#promotion !== undefined && this.#promotion.branch === undefined
  }

  alwaysWaitForCommits(): void {
    this.#alwaysWaits = true
  }

  /** No other branch waits for the end of this one. */
  readonly requestEndReadOnly: BranchHandle['requestEndReadOnly'] = async () => ({ kind: 'written' })

  /**
   * Refuses further calls, and ends the transaction that the attempt has become. Returns undefined if there is none.
   * @param hasSucceeded whether the operation has returned, so that the transaction may commit
   */
  endTransaction(hasSucceeded: boolean): Promise<AttemptOutcome> | undefined {
    this.#acceptsCalls = false
    return this.#promotion && this.#endPromotion(this.#promotion, hasSucceeded)
  }

  /** Rolls the local transaction back, unless it has committed or belongs to a branch. */
  async close(): Promise<void> {
    this.#acceptsCalls = false
    if (this.unit.outcome === undefined) this.unit.end(this.unit.isSealed ? 'in-doubt' : 'aborted')
    if (this.#promotion?.branch === undefined) await this.#open.rollback()
    this.#ended.resolve()
  }

  async #send(relay: RelayHandle, ...call: Parameters<SendCall>): ReturnType<SendCall> {
    if (!this.#acceptsCalls) return { kind: 'refused', reason: outlivedAttempt }
    this.#promotion ??= this.#promote(relay)
    return await this.#promotion.send(...call)
  }

  #promote(relay: RelayHandle): Promotion {
    const context = this.#context
    const { metadata } = context
    const inCaller = captureContext() // the operation may have set a tenant since the attempt began
    const options = {
      endsAtMs: this.#endsAtMs - budgetMarginMs,
      metadata: metadata && (() => inCaller(metadata)),
      waitForCommits: this.#alwaysWaits ? 'always' : context.waitForCommits,
    }
    return this.#inAttempt(() => new Promotion(context, relay, this.#id, this.#open, options))
  }

  async #endPromotion(promotion: Promotion, hasSucceeded: boolean): Promise<AttemptOutcome> {
    const owner = hasSucceeded ? promotion.branch : undefined
    if (owner !== undefined) {
      this.unit.isSealed = true
      // The branch may run its callbacks before the client knows the outcome, and would miss those of late work.
      this.unit.commitWith(owner.unit)
      this.callbacks.moveInto(owner.callbacks)
      owner.deferred.push(...this.deferred)
    }
    // The client does not know that the branch has failed by itself, as after a wait for an earlier commit.
    const reason = this.failure
    const outcome = await promotion.end(owner !== undefined)
    this.unit.end(outcome.kind)
    return outcome.kind === 'aborted' && reason !== undefined ? { reason, ...outcome } : outcome
  }
}

const outlivedAttempt: Reason = {
  code: reasonCodes.clientAborted,
  message: 'The call was not made, because the attempt of its deferred call had already ended.',
  retryable: true,
}
