import { describeHolders, type LockHolder, maxLockHolders, type TransactionId } from '@verdict/protocol'

/**
 * How a key is held. `shared` is compatible with `shared`, `intent` with `intent`, `exclusive` with none. Intents lock
 * the set of keys as a whole: many branches may add keys at a time, but not while another one has listed them.
 */
export type LockMode = 'shared' | 'intent' | 'exclusive'

/** The part of a clock that lock time-outs need. */
export interface LockClock {
  nowMs(): number
  after(delayMs: number, callback: () => void): { cancel(): void }
}

/**
 * The wait for the lock on a key timed out. `heldBy` names the transaction that held the lock. Retry the transaction,
 * for example with `retry: 'contention'`.
 */
export class LockTimeoutError extends Error {
  override readonly name = 'LockTimeoutError'
  readonly code = 'lock-timeout'
  /** The transactions that held the lock, or that were ahead in the queue. */
  readonly heldBy: readonly LockHolder[]

  constructor(key: string, timeoutMs: number, heldBy: readonly LockHolder[]) {
    super(
      `The lock on ${JSON.stringify(key)} was not released within ${timeoutMs} ms: ${describeHolders(heldBy)}. Try again.`,
    )
    this.heldBy = heldBy
  }
}

/**
 * Two transactions have read the same key, and both now want to write it. Use `getForUpdate` to read a value that you
 * are going to change.
 */
export class LockDeadlockError extends Error {
  override readonly name = 'LockDeadlockError'
  readonly code = 'deadlock'
  /** The transactions that wait. */
  readonly heldBy: readonly LockHolder[]

  constructor(key: string, heldBy: readonly LockHolder[]) {
    super(
      `The lock on ${JSON.stringify(key)} is shared by several transactions that all want to write: ${describeHolders(heldBy)}. Try again, and use \`getForUpdate\` to read values that you are going to change.`,
    )
    this.heldBy = heldBy
  }
}

/** The branch ended while one of its operations still waited for a lock. */
export class LockAbandonedError extends Error {
  override readonly name = 'LockAbandonedError'
  readonly code = 'lock-abandoned'

  constructor(key: string) {
    super(
      `The branch ended while it was waiting for the lock on ${JSON.stringify(key)}. Await every call to the store before the operation returns.`,
    )
  }
}

interface Waiter<Owner> {
  readonly owner: Owner
  readonly mode: LockMode
  readonly end: (error?: Error) => void
}

interface Lock<Owner> {
  readonly holders: Map<Owner, LockMode>
  /**
   * In order of arrival. A holder that wants a stronger mode comes before the others, which cannot pass it anyway
   * (`nextOf`).
   */
  waiters: Waiter<Owner>[]
}

/** An owner of locks: a branch, whose transaction is named to others. */
export interface LockOwner {
  readonly id?: TransactionId | undefined
}

export interface HeldLock<Owner> {
  readonly key: string
  readonly mode: LockMode
  readonly owner: Owner
}

/** An owner that waits for a lock. */
export interface AwaitedLock<Owner> {
  readonly key: string
  readonly owner: Owner
  readonly waitedMs: number
  /** The holders whose mode conflicts. If there are none, the conflicting waiters that are served first. */
  readonly blockers: readonly Owner[]
}

/**
 * Locks of keys under strict two-phase locking: an owner takes them one by one, and releases all of them at its end. No
 * waiter passes an earlier one. Deadlocks are detected only where that costs nothing, between holders of the same key
 * (`checkUpgrade`). The leader finds the others from `waits`, and every wait has a time-out (rule R7).
 */
export class LockTable<Owner extends LockOwner> {
  readonly #clock: LockClock
  readonly #locks = new Map<string, Lock<Owner>>()
  readonly #keysOf = new Map<Owner, Set<string>>()
  readonly #waiting = new Map<Waiter<Owner>, { readonly key: string; readonly sinceMs: number }>()

  constructor(clock: LockClock) {
    this.#clock = clock
  }

  /**
   * Resolves once `owner` holds `key` in this mode or a stronger one.
   * @throws LockTimeoutError after `timeoutMs`, LockAbandonedError if the owner ends meanwhile
   */
  async acquire(owner: Owner, key: string, mode: LockMode, timeoutMs: number): Promise<void> {
    const lock = this.#lockOf(key)
    this.#note(owner, key)
    const held = lock.holders.get(owner)
    const both = joined(held, mode)
    if (held === both) return
    const isFree = held !== undefined || lock.waiters.length === 0
    if (isFree && fits(lock, owner, both)) {
      lock.holders.set(owner, both)
      return
    }
    await this.#wait(lock, { owner, mode, key, timeoutMs })
  }

  /**
   * @throws LockDeadlockError if `owner` and another one hold the key, both want a stronger mode, and the other one
   *   waits for it already
   */
  checkUpgrade(owner: Owner, key: string, mode: LockMode): void {
    const lock = this.#locks.get(key)
    const held = lock?.holders.get(owner)
    if (lock === undefined || held === undefined || held === mode || held === 'exclusive') return
    const rivals = lock.waiters.filter((waiter) => waiter.owner !== owner && lock.holders.has(waiter.owner))
    if (rivals.length === 0) return
    const heldBy = rivals.map((rival) => describeHolder(rival.owner, lock.holders.get(rival.owner) ?? rival.mode, key))
    throw new LockDeadlockError(key, heldBy.slice(0, maxLockHolders))
  }

  /** Grants a lock without a check, to restore those held before a restart. No owner waits then. */
  restore(owner: Owner, key: string, mode: LockMode): void {
    const lock = this.#lockOf(key)
    if (!fits(lock, owner, mode)) throw new Error(`broken invariant: two prepared branches held the lock of ${key}`)
    this.#note(owner, key)
    lock.holders.set(owner, mode)
  }

  /** Releases all locks and waits of `owner`. Idempotent. */
  release(owner: Owner): void {
    const keys = this.#keysOf.get(owner)
    if (!keys) return
    this.#keysOf.delete(owner)
    for (const key of keys) {
      const lock = this.#lockOf(key)
      lock.holders.delete(owner)
      for (const waiter of lock.waiters.filter((other) => other.owner === owner))
        waiter.end(new LockAbandonedError(key))
      this.#grant(key, lock)
    }
  }

  isHeldByOther(owner: Owner, key: string): boolean {
    const lock = this.#locks.get(key)
    return lock !== undefined && !fits(lock, owner, 'exclusive')
  }

  /** The locks that `owner` holds. */
  heldBy(owner: Owner): readonly (readonly [key: string, mode: LockMode])[] {
    const held: (readonly [string, LockMode])[] = []
    for (const key of this.#keysOf.get(owner) ?? []) {
      const mode = this.#locks.get(key)?.holders.get(owner)
      if (mode) held.push([key, mode])
    }
    return held
  }

  /** All locks. */
  held(): readonly HeldLock<Owner>[] {
    return [...this.#locks].flatMap(([key, { holders }]) => [...holders].map(([owner, mode]) => ({ key, mode, owner })))
  }

  /** All waits, oldest first. */
  waits(): readonly AwaitedLock<Owner>[] {
    return Array.from(this.#waiting, ([waiter, { key, sinceMs }]) => ({
      key,
      owner: waiter.owner,
      waitedMs: this.#clock.nowMs() - sinceMs,
      blockers: blockersOf(this.#lockOf(key), waiter),
    }))
  }

  #wait(lock: Lock<Owner>, want: { owner: Owner; mode: LockMode; key: string; timeoutMs: number }): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    const waiter: Waiter<Owner> = {
      owner: want.owner,
      mode: want.mode,
      end: (error) => {
        timer.cancel()
        this.#waiting.delete(waiter)
        lock.waiters = lock.waiters.filter((other) => other !== waiter)
        if (error) reject(error)
        else resolve()
      },
    }
    const timer = this.#clock.after(want.timeoutMs, () => {
      waiter.end(new LockTimeoutError(want.key, want.timeoutMs, holdersOf(lock, want.owner, want.key)))
      this.#grant(want.key, lock)
    })
    lock.waiters.push(waiter)
    this.#waiting.set(waiter, { key: want.key, sinceMs: this.#clock.nowMs() })
    return promise
  }

  #grant(key: string, lock: Lock<Owner>): void {
    for (let next = nextOf(lock); next; next = nextOf(lock)) {
      // Another wait of the owner may have got the key by now. Its mode never becomes weaker.
      const both = joined(lock.holders.get(next.owner), next.mode)
      if (!fits(lock, next.owner, both)) break
      lock.holders.set(next.owner, both)
      next.end()
    }
    if (lock.holders.size === 0 && lock.waiters.length === 0) this.#locks.delete(key)
  }

  #lockOf(key: string): Lock<Owner> {
    return this.#locks.getOrInsertComputed(key, () => ({ holders: new Map(), waiters: [] }))
  }

  #note(owner: Owner, key: string): void {
    this.#keysOf.getOrInsertComputed(owner, () => new Set()).add(key)
  }
}

/** The owners that `owner` waits for. If none holds the key, those that came before it. */
function holdersOf<Owner extends LockOwner>(lock: Lock<Owner>, owner: Owner, what: string): LockHolder[] {
  const blockers = [...lock.holders].filter(([holder]) => holder !== owner)
  const before = lock.waiters.slice(
    0,
    lock.waiters.findIndex((waiter) => waiter.owner === owner),
  )
  const found = blockers.length > 0 ? blockers : before.map((waiter) => [waiter.owner, waiter.mode] as const)
  return found.slice(0, maxLockHolders).map(([holder, mode]) => describeHolder(holder, mode, what))
}

function blockersOf<Owner>({ holders, waiters }: Lock<Owner>, waiter: Waiter<Owner>): Owner[] {
  const wanted = joined(holders.get(waiter.owner), waiter.mode)
  const conflicts = (owner: Owner, mode: LockMode): boolean =>
    owner !== waiter.owner && joined(mode, wanted) === 'exclusive'
  const holding = [...holders].filter(([owner, mode]) => conflicts(owner, mode)).map(([owner]) => owner)
  if (holding.length > 0) return holding
  const position = waiters.indexOf(waiter)
  return waiters
    .filter(({ owner, mode }, at) => (at < position || holders.has(owner)) && conflicts(owner, mode))
    .map(({ owner }) => owner)
}

function describeHolder({ id }: LockOwner, mode: LockMode, what: string): LockHolder {
  return { what, mode, ...(id === undefined ? { other: 'another branch' } : { transaction: id }) }
}

/**
 * Whether one of these locks has to outlast the vote of a branch that wrote nothing (rule R7). A lock taken for writing
 * reserves the key until the outcome. A lock for reading is needed only until the whole transaction has all its locks.
 */
export function outlastsVote(
  held: readonly (readonly [key: string, mode: LockMode])[],
  othersMayLock: boolean,
): boolean {
  return held.some(([, mode]) => othersMayLock || mode !== 'shared')
}

function nextOf<Owner>({ holders, waiters }: Lock<Owner>): Waiter<Owner> | undefined {
  return waiters.find(({ owner }) => holders.has(owner)) ?? waiters[0]
}

/** The weakest mode that includes both. */
function joined(held: LockMode | undefined, mode: LockMode): LockMode {
  return held === undefined || held === mode ? mode : 'exclusive'
}

function fits<Owner>(lock: Lock<Owner>, owner: Owner, mode: LockMode): boolean {
  for (const [holder, held] of lock.holders) {
    if (holder !== owner && (held !== mode || mode === 'exclusive')) return false
  }
  return true
}
