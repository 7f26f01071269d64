import { setImmediate } from './http/timers.ts'
import { announceMistake } from './mistakes.ts'

/** How long after the return a transaction takes the queries that follow each other without a pause. */
const maxFollowMs = 1_000

/** A library may need one turn of the event loop to deliver a result, and another one to send its next statement. */
const turnsOfPause = 2

/** The advice if work that was left running has not ended within the budget. */
export const leftRunningRemedy =
  'Await that work, or start it in afterCommit. End each inner transaction with COMMIT or ROLLBACK.'

/**
 * What code may start.
 *
 * - `query`: a statement or a checkout in the service's own database.
 * - `call`: a `join`, a call, or a request to a declared service.
 * - `separate`: work that can never take part, such as another transaction or a write to another database.
 */
export type WorkKind = 'query' | 'call' | 'separate'

/** Something that code has started, and that has not ended. */
export interface WorkItem {
  /** Its name in messages, such as `update account`. It must not contain user data. */
  readonly what: string
  /**
   * - `statement`: it waits only for the database.
   * - `wrapper`: a statement or a checkout that passes the service's wrappers or listeners of the pool.
   * - `call`: a `join`, a call or a request.
   * - `client`: a client that is checked out.
   * - `redirect`: a redirect that an HTTP client has yet to follow.
   */
  readonly kind: 'statement' | 'wrapper' | 'call' | 'client' | 'redirect'
  /** Whether the pool's wrappers have started it for themselves, so that the code cannot await it. */
  readonly isOfPool?: boolean
  /** For a client: whether the transaction must wait for it. */
  readonly isInUse?: () => boolean
  /** For a client: whether it has an inner transaction. */
  readonly hasTransaction?: () => boolean
  /** For a redirect: why the transaction aborts if it is left. */
  readonly failure?: string | undefined
  /** For a statement: whether it has failed, and no code that could report the error has seen it. */
  hasFailed?: boolean
  error?: unknown
}

/**
 * How far code has come on its way from the return to the vote. If it throws, the stage stays `running`.
 *
 * - `running`: it has not returned.
 * - `returning`: it has returned in this turn of the event loop. New work still counts as running.
 * - `following`: running work is waited for, and so are the queries that follow it without a pause.
 * - `finishing`: running work is waited for. New work takes part only if running work may wait for it.
 * - `ended`: nothing more can take part.
 */
type Stage = 'running' | 'returning' | 'following' | 'finishing' | 'ended'

/** What `finish` needs to know of the code that has returned. */
export interface ReturnedCode {
  /** Its name in messages. */
  readonly name: string
  /** Whether a library may start work a few promises after it was called, as pools and HTTP clients do. */
  readonly hasLibraries: boolean
  /** The rest of its budget. */
  readonly leftMs: number
  readonly clock: { after(delayMs: number, callback: () => void): { cancel(): void } }
}

/**
 * The work that one callback, operation, route or deferred call has started. Work that is running when that code
 * returns belongs to its transaction, and `finish` waits for it (rule H10). `late-work.ts` holds the work that starts
 * later.
 */
export class OpenWork {
  /** False if the code never learns the outcome. Its late work is then refused instead of held. */
  readonly learnsOutcome: boolean
  readonly #items = new Set<WorkItem>()
  #stage: Stage = 'running'
  #isStopped = false
  #added = 0
  #wake: (() => void) | undefined

  constructor(learnsOutcome = true) {
    this.learnsOutcome = learnsOutcome
  }

  get items(): readonly WorkItem[] {
    return [...this.#items]
  }

  get hasReturned(): boolean {
    return this.#stage !== 'running'
  }

  /** Whether the code has returned, but work that it has left running may still wait for further work. */
  get isContinuing(): boolean {
    return this.hasReturned && this.#stage !== 'ended' && this.#items.values().some(mayWait)
  }

  /**
   * Whether work that was left running keeps the transaction from committing for as long as it takes. A client without
   * an inner transaction does not, so its code may wait for a request that is held until the outcome (rule H12).
   */
  get isBlocking(): boolean {
    return this.isContinuing && this.#items.values().some((item) => item.hasTransaction?.() ?? mayWait(item))
  }

  get firstRunning(): WorkItem | undefined {
    return this.#items.values().find((item) => item.isInUse?.() ?? item.kind !== 'redirect')
  }

  get #isFollowing(): boolean {
    return this.#stage === 'returning' || this.#stage === 'following'
  }

  /** Whether the transaction cannot commit any more. */
  get #hasFailed(): boolean {
    return this.#isStopped || this.#items.values().some(({ hasFailed }) => hasFailed)
  }

  has(...kinds: readonly WorkItem['kind'][]): boolean {
    return this.#items.values().some(({ kind }) => kinds.includes(kind))
  }

  /** Whether work of this kind is in time if it starts now. */
  admits(kind: WorkKind): boolean {
    if (this.#stage === 'running') return true
    if (kind === 'separate') return false
    return this.#stage === 'returning' || (this.#stage === 'following' && kind === 'query') || this.isContinuing
  }

  add(item: WorkItem): void {
    this.#items.add(item)
    this.#added += 1
  }

  delete(item: WorkItem): void {
    this.#items.delete(item)
    this.#wake?.()
  }

  /** Adds a call, or a redirect if it has a `failure`. Returns the function that ends it. */
  track(what: string, failure?: string): () => void {
    const item: WorkItem = { what, kind: failure === undefined ? 'call' : 'redirect', failure }
    this.add(item)
    return () => this.delete(item)
  }

  /**
   * Adds a client that is checked out, and returns the function that releases it. Without an inner transaction it is
   * not waited for, because correct code may release it after the outcome. A client that is checked out after the
   * return belongs to queries that are being followed, so it is waited for as long as they are.
   */
  trackClient(hasTransaction: () => boolean): () => void {
    const isFollowed = this.hasReturned
    const isInUse = (): boolean => hasTransaction() || (isFollowed && this.#isFollowing)
    const what = isFollowed ? 'a query' : 'an inner transaction'
    const item: WorkItem = { what, kind: 'client', isInUse, hasTransaction }
    this.add(item)
    return () => this.delete(item)
  }

  /** Called when `hasFailed` of an item has been set. */
  noteFailure(): void {
    this.#wake?.()
  }

  /** Ends the wait of `finish`, because the transaction cannot commit any more. */
  stop(): void {
    this.#isStopped = true
    this.#wake?.()
  }

  /**
   * Called when the code has returned. Resolves when none of its work is running, or one has failed. The end of the
   * budget calls `stop`.
   * @returns undefined if there is nothing to wait for
   */
  finish(code: ReturnedCode): Promise<void> | undefined {
    this.#stage = code.hasLibraries || this.#items.size > 0 ? 'returning' : 'ended'
    return this.#stage === 'ended' ? undefined : this.#finish(code)
  }

  /** Resolves when no work has been running for the length of a pause. */
  async idle(hasLibraries = true): Promise<void> {
    for (let added = -1; added !== this.#added;) {
      while (!this.#hasFailed && this.firstRunning) await new Promise<void>((resolve) => (this.#wake = resolve))
      if (this.#hasFailed) return
      added = this.#added
      for (let turn = 0; hasLibraries && turn < turnsOfPause; turn += 1) await nextTurn()
    }
  }

  async #finish({ name, hasLibraries, leftMs, clock }: ReturnedCode): Promise<void> {
    if (hasLibraries) await nextTurn()
    if (this.#items.size > 0) {
      this.#announce(name)
      this.#stage = 'following'
      const timer = clock.after(Math.max(0, Math.min(maxFollowMs, leftMs / 2)), () => {
        this.#stage = 'finishing'
        this.#wake?.()
      })
      await this.idle(hasLibraries || this.has('statement'))
      timer.cancel()
    }
    this.#stage = 'ended'
  }

  #announce(name: string): void {
    const left = this.firstRunning
    if (left === undefined || this.items.some(({ isOfPool }) => isOfPool)) return
    announceMistake({
      kind: 'escape',
      what: `${name} returned while ${left.what} was still running. Verdict waits for that work, but an error of the code around it would not abort the transaction. Check for a missing await, or start background work in afterCommit or in outside(() => …).`,
    })
  }
}

/** A plain statement keeps nothing open, so that the loop of a worker can leave the transaction. */
function mayWait({ kind, isInUse }: WorkItem): boolean {
  return isInUse?.() ?? kind !== 'statement'
}

function nextTurn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve))
}
