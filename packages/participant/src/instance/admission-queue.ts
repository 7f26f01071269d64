import type { OwnerName, Reason } from '@verdict/protocol'
import { FairQuota, type Timer } from '@verdict/runtime'
import { overloaded } from '../core/reasons.ts'
import type { InstanceContext } from './instance-context.ts'

/** How long a branch waits for admission, in ms, at least 1. `leftMs`: what is left of its budget. */
export function admissionTimeoutMs(
  { world, settings }: Pick<InstanceContext, 'world' | 'settings'>,
  leftMs: number,
): number {
  return spread(world.random.fraction(), Math.min(settings.lockTimeoutMs, leftMs / 2))
}

/**
 * How long a branch waits for a lock in one statement. A new transaction waits half of the time-out, and one that is older than half of it
 * the whole. So of two that wait for each other, the older one usually survives (rule R7).
 */
export function lockTimeoutFor(
  { world, settings }: Pick<InstanceContext, 'world' | 'settings'>,
  leftMs: number,
  ageMs: number,
): number {
  const { lockTimeoutMs } = settings
  const byAgeMs = Math.min(lockTimeoutMs, lockTimeoutMs / 2 + ageMs)
  return spread(world.random.fraction(), Math.min(byAgeMs, leftMs / 2))
}

/** Shortens a wait by a random part, so that two branches that wait for each other do not time out together. */
function spread(fraction: number, waitMs: number): number {
  return Math.max(1, Math.round(waitMs * (1 - fraction / 4)))
}

/** How many times the free slots one owner may hold while others need some. With 7 that is at most seven eighths of all slots. */
const maxShareOfFree = 7

/** An owner counts as active for this long after its last branch. */
const recentMs = 60_000

/** The part of its remaining budget that a branch may spend in a queue that advances. It needs the rest for its work. */
const maxShareOfBudget = 0.8

/** A branch must also keep this many times the time for which a slot is usually held. */
const minHoldTimes = 1.5

/** A burst starts slowly, here or in the services that it calls next. So the first check of a branch also measures the queue without this part of the wait. */
const warmUpShare = 2 / 3

/** If the resource needs longer to open a branch, it is probably opening many connections. The speed of the queue then says little about its later speed. */
const slowOpeningMs = 100

/** The bytes of input that one owner may have in the queue. This is the size of 256 of the largest requests. */
export const maxWaitingBytes: number = 128 * 1024 * 1024

interface Waiting {
  timer: Timer
  readonly bytes: number
  readonly resolve: (entered: boolean) => void
}

/** The waiting branches of one owner. It exists only while it is not empty. */
interface Queue<Item> {
  readonly items: Map<Item, Waiting>
  /** How many branches have left it with a slot. */
  admitted: number
  /** Whether a branch has waited in vain. The load is then more than a burst. */
  isOverloaded: boolean
}

interface RecentOwner {
  readonly owner: OwnerName
  atMs: number
}

/** What needs a slot: a branch, or the local transaction of a deferred call. */
export interface Admittable {
  readonly owner: OwnerName
}

/**
 * Admission control of one instance: a limit on open and prepared branches, and a queue for each owner of transactions. Deferred calls count as branches
 * that the participant itself owns. A free slot goes to
 * the waiting owner that holds the fewest, and within its queue to the first branch.
 * An owner that is alone may take all slots. While others are active, it leaves some to them.
 * Only an opening needs a slot: votes and outcomes never wait here (rule R14).
 */
export class AdmissionQueue<Item extends Admittable> {
  readonly #context: Pick<InstanceContext, 'facts' | 'settings' | 'world' | 'instrumentation'>
  readonly #admitted = new Map<Item, OwnerName>()
  /** Slots held, by owner. */
  readonly #counts = new Map<OwnerName, number>()
  readonly #queues = new Map<OwnerName, Queue<Item>>()
  readonly #queued: FairQuota
  readonly #queuedBytes = new FairQuota(maxWaitingBytes)
  /** The last two owners that requested a slot. They show whether another owner is active. */
  #recentOwners: readonly RecentOwner[] = []
  #slowOpenings = 0

  constructor(context: Pick<InstanceContext, 'facts' | 'settings' | 'world' | 'instrumentation'>) {
    this.#context = context
    this.#queued = new FairQuota(context.settings.maxWaitingForRoom)
  }

  /** Whether no slot is held. Branches wait only while some are. */
  get isEmpty(): boolean {
    return this.#admitted.size === 0
  }

  get waiting(): readonly Item[] {
    return [...this.#queues.values()].flatMap((queue) => [...queue.items.keys()])
  }

  /** Why a branch cannot wait: the queue of its owner is full. Undefined if it can. */
  refusal(owner: OwnerName): Reason | undefined {
    if (!this.#isFullFor(owner)) return undefined
    this.#context.instrumentation.refused(this.#queued.isSpent(owner) ? 'maxWaitingForRoom' : 'maxWaitingBytes')
    return this.overloaded(owner)
  }

  /** The error for a branch that got no slot. */
  overloaded(owner: OwnerName): Reason {
    return overloaded(this.#context.facts.capacity, this.#admitted.size, owner, this.#slotsOf(owner))
  }

  /**
   * Resolves with true once the branch has a slot. Resolves with false when it is cancelled, or when its timeout has passed. The timeout is extended for as long
   * as the queue advances fast enough for the branch's budget, so that a burst is served. It is not extended for a branch that joins an overloaded queue, so
   * that lasting overload does not use up the budgets of all branches.
   * @param bytes the size of the input that stays in memory during the wait
   */
  admit(item: Item, leftMs: number, bytes = 0): Promise<boolean> {
    const { owner } = item
    if (this.#isFullFor(owner)) throw new Error('Broken invariant: a branch joins a queue that is full.')
    this.#noteOwner(owner)
    this.#admitNext() // other owners may have become inactive, which frees slots for those that wait
    if (!this.#queues.has(owner) && this.hasSlotFor(owner)) {
      this.#occupy(item, owner)
      return Promise.resolve(true)
    }
    return new Promise((resolve) => {
      const { clock } = this.#context.world
      const queue = this.#queues.get(owner) ?? { items: new Map<Item, Waiting>(), admitted: 0, isOverloaded: false }
      const timeoutMs = admissionTimeoutMs(this.#context, leftMs)
      const endsAtMs = clock.nowMs() + leftMs
      const mayExtend = !queue.isOverloaded
      const slowOpenings = this.#slowOpenings
      /** Returns a function that gives the average time between two admissions from now until it is called. */
      const measure = (): (() => number) => {
        const [sinceMs, before] = [clock.nowMs(), queue.admitted]
        return () => (queue.admitted === before ? Infinity : (clock.nowMs() - sinceMs) / (queue.admitted - before))
      }
      const checkAfter = (forMs: number, ...earlier: readonly (() => number)[]): void => {
        const measurements = [...earlier, measure()]
        waiting.timer = clock.after(forMs, () => {
          const stepMs = Math.min(...measurements.map((read) => read()))
          const moreMs = mayExtend ? this.#extensionMs(item, stepMs, endsAtMs - clock.nowMs(), leftMs) : 0
          if (moreMs >= 1) return checkAfter(Math.min(timeoutMs, moreMs))
          queue.isOverloaded = true
          this.cancel(item)
        })
      }
      const [whole, warmUpMs] = [measure(), Math.floor(warmUpShare * timeoutMs)]
      const afterWarmUp = (): void => {
        const isCold = mayExtend && this.#slowOpenings > slowOpenings
        checkAfter(isCold ? Math.min(timeoutMs, maxShareOfBudget * leftMs - warmUpMs) : timeoutMs - warmUpMs, whole)
      }
      const waiting = { timer: clock.after(warmUpMs, afterWarmUp), bytes, resolve }
      queue.items.set(item, waiting)
      this.#queues.set(owner, queue)
      this.#queued.take(owner)
      this.#queuedBytes.take(owner, bytes)
    })
  }

  /** The resource has opened a branch, which took this long. A slow opening postpones the first check of the branches that wait. */
  opened(tookMs: number): void {
    if (tookMs >= slowOpeningMs) this.#slowOpenings += 1
  }

  /**
   * How much longer a branch may wait. It is 0 or less if the branch cannot get a slot in time.
   * @param stepMs the time between two admissions from its queue
   * @param budgetMs what was left of its budget when it joined the queue
   */
  #extensionMs(item: Item, stepMs: number, leftMs: number, budgetMs: number): number {
    const position = [...(this.#queues.get(item.owner)?.items.keys() ?? [])].indexOf(item) + 1
    const spareMs = leftMs - (1 - maxShareOfBudget) * budgetMs
    // By Little's law, a slot is held for as many steps of the queue as the owner has slots.
    const holdMs = stepMs * this.#slotsOf(item.owner)
    return position * stepMs <= spareMs ? Math.min(spareMs, leftMs - minHoldTimes * holdMs) : 0
  }

  /** Removes a branch from its queue. It has no effect on one that has a slot. */
  cancel(item: Item): void {
    this.#endWait(item, false)
  }

  /** Frees the slot of a branch that has ended in the resource. Idempotent. */
  release(item: Item): void {
    const owner = this.#admitted.get(item)
    if (owner === undefined) return
    this.#admitted.delete(item)
    const left = this.#slotsOf(owner) - 1
    if (left === 0) this.#counts.delete(owner)
    else this.#counts.set(owner, left)
    this.#admitNext()
  }

  /** Gives the free slots to waiting branches. */
  #admitNext(): void {
    while (this.#queues.size > 0) {
      const [next] = [...this.#queues.keys()]
        .filter((owner) => this.hasSlotFor(owner))
        .toSorted((one, other) => this.#slotsOf(one) - this.#slotsOf(other))
      const [item] = (next && this.#queues.get(next)?.items.keys()) ?? []
      if (next === undefined || item === undefined) return
      this.#occupy(item, next)
      this.#endWait(item, true)
    }
  }

  #occupy(item: Item, owner: OwnerName): void {
    this.#admitted.set(item, owner)
    this.#counts.set(owner, this.#slotsOf(owner) + 1)
  }

  #endWait(item: Item, entered: boolean): void {
    const { owner } = item
    const queue = this.#queues.get(owner)
    const waiting = queue?.items.get(item)
    if (queue === undefined || waiting === undefined) return
    queue.items.delete(item)
    if (entered) queue.admitted += 1
    if (queue.items.size === 0) this.#queues.delete(owner)
    this.#queued.giveBack(owner)
    this.#queuedBytes.giveBack(owner, waiting.bytes)
    waiting.timer.cancel()
    waiting.resolve(entered)
  }

  #slotsOf(owner: OwnerName): number {
    return this.#counts.get(owner) ?? 0
  }

  #isFullFor(owner: OwnerName): boolean {
    return (this.#queued.isSpent(owner) || this.#queuedBytes.isSpent(owner)) && !this.hasSlotFor(owner)
  }

  /** Whether this owner would get a slot at once. */
  hasSlotFor(owner: OwnerName): boolean {
    const left = this.#context.facts.capacity - this.#admitted.size
    return left > 0 && (this.#slotsOf(owner) < maxShareOfFree * left || this.#isAlone(owner))
  }

  #isAlone(owner: OwnerName): boolean {
    const sinceMs = this.#context.world.clock.nowMs() - recentMs
    return !this.#recentOwners.some((recent) => recent.owner !== owner && recent.atMs > sinceMs)
  }

  #noteOwner(owner: OwnerName): void {
    const atMs = this.#context.world.clock.nowMs()
    const [last] = this.#recentOwners
    if (last?.owner === owner) last.atMs = atMs
    else this.#recentOwners = [{ owner, atMs }, ...(last === undefined ? [] : [last])]
  }
}
