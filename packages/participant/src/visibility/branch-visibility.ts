import { type Reason, reasonCodes, type TransactionId, type WaitForCommits } from '@verdict/protocol'
import type { BranchWaits, OtherBranches } from '@verdict/protocol/internal'
import type { Clock } from '@verdict/runtime'
import { type OpenBranch, ResourceRefusal, type StatementHooks } from '../contract/resource.ts'
import type { Instrumentation } from '../telemetry/instrumentation.ts'
import { patienceMs } from './core/commit-waits.ts'
import type { EarlierCommits } from './earlier-commits.ts'

/** By default, a branch spends at most this share of its budget on waits that it gives up. */
const budgetShare = 0.1

/** What a branch uses of its instance in order to wait. */
export interface VisibilityHost {
  readonly participant: string
  readonly world: { readonly clock: Clock }
  readonly settings: { readonly lockTimeoutMs: number }
  /** The service's option. */
  readonly waitForCommits: WaitForCommits
  readonly earlierCommits: EarlierCommits
  readonly instrumentation: Instrumentation
  /** Logs and counts that work continues although it may miss a commit. */
  readonly stoppedWaiting: (id: TransactionId, waiter: 'transaction' | 'deferred call', message: string) => void
}

/** The branch that waits. */
export interface WaitingBranch {
  readonly id: TransactionId
  /** When the budget of its transaction ends. */
  readonly endsAtMs: number
  /** Makes sure that the branch does not commit. */
  readonly refuse: (reason: Reason) => void
}

/** Decides when one branch must wait for earlier commits, and notices the locks that it takes (rule R38). */
export class BranchVisibility implements StatementHooks, BranchWaits {
  readonly #host: VisibilityHost
  readonly #branch: WaitingBranch
  /** Whether the resource reports statements. Otherwise each operation counts as a lock. */
  readonly #hasHooks: boolean
  #mode: WaitForCommits
  /** Set if the transaction's client runs code in the branch, and so knows of other locks without a message. */
  #others: OtherBranches | undefined
  /** Whether the transaction may depend on a commit for which the branch has not waited yet. */
  #isBehind: boolean
  #hasLocked = false
  #waitedMs = 0
  #allowanceMs: number
  /** It stays set after a rejection, so that later statements fail too. */
  #waiting: Promise<void> | undefined

  constructor(host: VisibilityHost, branch: WaitingBranch, open: Pick<OpenBranch<object>, 'watchStatements'>) {
    this.#host = host
    this.#branch = branch
    this.#hasHooks = open.watchStatements !== undefined
    this.#mode = host.waitForCommits
    this.#isBehind = this.#mode === 'always'
    this.#allowanceMs = budgetShare * (branch.endsAtMs - host.world.clock.nowMs())
    open.watchStatements?.(this)
  }

  /** Called when a call or the result of a delegated call arrives, with the wait that it asks for. */
  request(wait: WaitForCommits | undefined): void {
    if (wait === 'always' || (wait === 'never' && this.#mode !== 'always')) this.#mode = wait
    this.#isBehind ||= wait === 'after-locks' || this.#mode === 'always'
  }

  follow(others: OtherBranches): void {
    this.#others = others
    this.#mode = others.option ?? this.#mode
    if (!this.#hasHooks) others.noteHiddenLocks()
  }

  /** Returns whether the branch may have taken a lock since the last call of this method. */
  takeLocked(): boolean {
    const hasLocked = this.#hasLocked || !this.#hasHooks
    this.#hasLocked = false
    return hasLocked
  }

  /** Returns the field for a reply, if the branch has waited since the last call of this method. */
  takeWaited(): { readonly waitedMs: number } | undefined {
    const waitedMs = Math.ceil(this.#waitedMs)
    this.#waitedMs = 0
    return waitedMs > 0 ? { waitedMs } : undefined
  }

  /** @param isLocal code of the transaction's client waits at its first statement, when `follow` has been called */
  beforeOperation(isLocal: boolean): Promise<void> | undefined {
    return (this.#hasHooks ? !isLocal : this.#mode === 'always') ? this.beforeStatement() : undefined
  }

  beforeStatement(): Promise<void> | undefined {
    const wait = this.#others?.takeWait(this.#mode === 'always')
    if (wait !== undefined) this.request(wait)
    if (!this.#isBehind || this.#mode === 'never') return this.#waiting
    this.#isBehind = false
    const waiting = (this.#waiting?.then(() => this.#wait()) ?? this.#wait()).then(() => {
      if (this.#waiting === waiting) this.#waiting = undefined
    })
    this.#waiting = waiting
    return waiting
  }

  afterStatement(mayHaveLocked: boolean): void {
    if (this.#others === undefined) this.#hasLocked ||= mayHaveLocked
    else this.#others.noteWork(mayHaveLocked)
  }

  #noteWait(beganAtMs: number, endedAtMs: number): void {
    this.#host.instrumentation.waited('earlier-commits', beganAtMs, endedAtMs)
    if (this.#others === undefined) this.#waitedMs += endedAtMs - beganAtMs
    else this.#others.noteWait(endedAtMs - beganAtMs)
  }

  async #wait(): Promise<void> {
    const { participant, world, settings, earlierCommits, stoppedWaiting } = this.#host
    const { id, endsAtMs, refuse } = this.#branch
    const isStrict = this.#mode === 'always'
    const beganAtMs = world.clock.nowMs()
    const limitMs = isStrict
      ? Math.min(settings.lockTimeoutMs, (endsAtMs - beganAtMs) / 2)
      : Math.min(patienceMs, settings.lockTimeoutMs / 3, this.#allowanceMs)
    let wasBlocked = false
    const onBlocked = (): void => {
      wasBlocked = true
    }
    const result = await earlierCommits.wait({ id, untilMs: beganAtMs + limitMs, isStrict, onBlocked })
    if (wasBlocked || result) this.#noteWait(beganAtMs, world.clock.nowMs())
    if (result === undefined) return
    this.#allowanceMs -= world.clock.nowMs() - beganAtMs
    const cause =
      result.missed === undefined
        ? `The database of ${participant} has not listed its prepared transactions in time.`
        : `${participant} has not finished transaction ${result.missed}, which other services may already show.`
    const command = result.missed === undefined ? 'verdict status' : 'verdict txn show ID'
    if (!isStrict) {
      const message = `${cause} This transaction continues, and may read old data in ${participant}. Run \`${command}\` for the cause, and set waitForCommits: 'always' to abort instead.`
      stoppedWaiting(id, 'transaction', message)
      return
    }
    const message = `${cause} This transaction could therefore read old data (waitForCommits). Retry it, and run \`${command}\` if this repeats.`
    const reason = { code: reasonCodes.lockTimeout, message, retryable: true }
    refuse(reason)
    throw new ResourceRefusal(reason)
  }
}
