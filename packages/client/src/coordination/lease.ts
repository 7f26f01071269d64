import { AsyncResource } from 'node:async_hooks'
import type { Revision } from '@verdict/protocol'
import { LeaseLost } from '../core/errors.ts'
import type { LeaseRef } from '../core/lease-ref.ts'
import type { Registry } from '../transaction-api.ts'
import type { TransactionRunner } from '../transaction-runner.ts'
import { type ClaimRequest, claim, namesOf } from './claim.ts'
import type { HeldClaim } from './session.ts'
import type { SessionManager } from './session-manager.ts'

/**
 * A lock or leadership that this process holds. It is renewed automatically. Disposing of a lease releases it, and does
 * not throw if the lease was already lost.
 */
export interface Lease<R extends Registry<R> = object> extends LeaseRef, TransactionRunner<R>, AsyncDisposable {
  /** Whether the lease is for a lock (`'lock'`) or a leadership (`'election'`). */
  readonly kind: 'lock' | 'election'
  /**
   * The fencing token. It increases with each new holder, so a system outside Verdict can reject requests that carry an
   * older token.
   */
  readonly token: number
  /**
   * Aborts with a `LeaseLost` error when the lease is lost. A signal that has not aborted **is no proof that the lease
   * is still held**: only `transaction` and `submit` guarantee that.
   */
  readonly signal: AbortSignal
  /**
   * Throws `LeaseLost` if the lease is lost. It checks the clocks, so it is also correct right after the process was
   * suspended.
   */
  throwIfLost(): void
  /** Releases the lease. `await using` calls it for you. */
  release(): Promise<void>
}

/** Returns a runner whose transactions require the lease. */
export type RunUnder<R extends Registry<R>> = (held: LeaseRef) => TransactionRunner<R>

/** The implementation of `Lease`, with the additional state that elections need. */
export class HeldLease<R extends Registry<R>> implements Lease<R> {
  readonly name: string
  readonly kind: 'lock' | 'election'
  readonly token: Revision
  readonly signal: AbortSignal
  readonly transaction: TransactionRunner<R>['transaction']
  readonly submit: TransactionRunner<R>['submit']
  /** Whether the lease was held until its holder released it. */
  wasReleased = false
  readonly #sessions: SessionManager
  readonly #heldClaim: HeldClaim
  readonly #lost: AbortController
  readonly #endSpan: () => void
  #released: Promise<void> | undefined

  constructor(
    sessions: SessionManager,
    heldClaim: HeldClaim,
    lost: AbortController,
    endSpan: () => void,
    runUnder: RunUnder<R>,
    until: AbortSignal | undefined,
  ) {
    const [kind, name] = namesOf(heldClaim.key)
    this.kind = kind as Lease['kind']
    this.name = name
    this.token = heldClaim.token
    this.#sessions = sessions
    this.#heldClaim = heldClaim
    this.#lost = lost
    this.#endSpan = endSpan
    this.signal = until === undefined ? lost.signal : AbortSignal.any([lost.signal, until])
    const runner = runUnder(this)
    this.transaction = runner.transaction.bind(runner) as TransactionRunner<R>['transaction']
    this.submit = runner.submit.bind(runner)
  }

  throwIfLost(): void {
    this.#heldClaim.session.isOver()
    this.#lost.signal.throwIfAborted()
  }

  release(): Promise<void> {
    this.#released ??= this.#release()
    return this.#released
  }

  async #release(): Promise<void> {
    const { session } = this.#heldClaim
    this.wasReleased = !session.isOver() && !this.#lost.signal.aborted
    await this.#sessions.keepAliveDuring(async () => {
      this.#endSpan()
      this.#lost.abort(new LeaseLost(this, 'it was released'))
      await this.#sessions.releaseClaim(this.#heldClaim)
    })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.release().catch(() => undefined)
  }
}

/**
 * Claims a key and returns the lease once it is granted. Aborting `until` also aborts the lease's signal.
 * @throws as `claim`
 */
export async function acquireLease<R extends Registry<R>>(
  sessions: SessionManager,
  request: ClaimRequest,
  runUnder: RunUnder<R>,
  until?: AbortSignal,
): Promise<HeldLease<R>> {
  const lost = new AbortController()
  const [kind, name] = namesOf(request.key)
  let endSpan: ReturnType<typeof sessions.context.instrumentation.leaseAcquired> | undefined
  // The session ends all leases of a client from one context. Binding runs the listeners of each signal in the context
  // of its holder.
  const onLost = AsyncResource.bind((why: string): void => {
    const error = new LeaseLost({ kind, name }, why)
    endSpan?.(error)
    lost.abort(error)
  })
  const heldClaim = await sessions.keepAliveDuring(() => claim(sessions, request, onLost))
  endSpan = sessions.context.instrumentation.leaseAcquired(heldClaim.key, heldClaim.token)
  // A held lease keeps the process alive.
  lost.signal.addEventListener('abort', sessions.keepProcessAlive())
  return new HeldLease(sessions, heldClaim, lost, endSpan, runUnder, until)
}
