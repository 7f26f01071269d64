import type { Clock } from '@verdict/runtime'
import { pause } from '../abort-signal.ts'
import type { Plan } from '../core/options.ts'
import { type Entry, type Limits, SlotQueue, type SlotResult } from './core/slot-queue.ts'
import { MixedLanes } from './mixed-lanes.ts'

/** While a client has more transactions than this, at most this many begin in one turn of the event loop. */
const startsPerTurn = 256

/** What a transaction needs a slot of: a key of the option `queue`, a database of this process, or other services. */
export interface Target {
  readonly kind: 'key' | 'own' | 'remote'
  readonly name: string
  readonly limits: Limits
}

/** Returns the target of a transaction's option `queue`. */
export function keyTarget({ queue, lane }: Pick<Plan, 'queue' | 'lane'>): Target | undefined {
  if (queue === undefined) return undefined
  const name = queue.key === undefined ? `lane ${lane}` : `key ${queue.key}`
  return { kind: 'key', name, limits: { slots: queue.limit, spareSlots: 0, isOrdered: true } }
}

/** The claim of one transaction to one slot. */
export interface SlotClaim extends Entry {
  readonly target: Target
  readonly queue: SlotQueue<SlotClaim>
  /** Set while it waits. */
  onSlot: (() => void) | undefined
}

/** The queues of one client, one for each target that is in use. Transactions use them through a `Ticket`. */
export class TransactionQueue {
  readonly #clock: Clock
  readonly #queues: Readonly<Record<Target['kind'], Map<string, SlotQueue<SlotClaim>>>> = {
    key: new Map(),
    own: new Map(),
    remote: new Map(),
  }
  readonly #mixedLanes = new MixedLanes()
  #lastTurn: Promise<void> = Promise.resolve()
  #starts = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * Spreads the start of a large batch over turns of the event loop. The process then stays responsive, and the later
   * transactions find that the first ones have crowded the queue. Returns undefined if there is no need to wait.
   */
  pace(running: number): Promise<void> | undefined {
    if (running < startsPerTurn) return undefined
    if (this.#starts === 0) this.#lastTurn = this.#lastTurn.then(() => pause(this.#clock, 0, undefined))
    this.#starts = (this.#starts + 1) % startsPerTurn
    return this.#lastTurn
  }

  /** Returns the database or service for which the transactions of a lane are waiting in a crowd, if there is one. */
  crowdedTarget(lane: string): Target | undefined {
    const target = this.#findTarget((queue) => queue.isCrowded(lane))
    return target === undefined || this.#mixedLanes.has(lane, this.#clock.nowMs()) ? undefined : target
  }

  /** Records which participant a successful transaction has called first. */
  noteSuccess(lane: string, first: string | undefined): void {
    this.#mixedLanes.noteSuccess(lane, first, this.#clock.nowMs())
  }

  /** Returns the target for which a new transaction would wait in vain, if there is one. */
  hopelessTarget(plan: Pick<Plan, 'lane' | 'queue' | 'budgetMs' | 'begunAtMs'>): Target | undefined {
    const isHopeless = (queue?: SlotQueue<SlotClaim>): boolean =>
      queue?.isHopeless(plan.lane, plan.budgetMs, plan.begunAtMs) === true
    const keyed = keyTarget(plan)
    return keyed && isHopeless(this.#queues.key.get(keyed.name)) ? keyed : this.#findTarget(isHopeless)
  }

  #findTarget(matches: (queue: SlotQueue<SlotClaim>) => boolean): Target | undefined {
    for (const kind of ['own', 'remote'] as const)
      for (const [name, queue] of this.#queues[kind]) if (matches(queue)) return { kind, name, limits: queue.limits }
    return undefined
  }

  /** Takes a slot of the target, or a position in its queue. */
  claim(target: Target, lane: string, endsAtMs: number, position?: 'first' | 'last'): SlotClaim {
    const queues = this.#queues[target.kind]
    const queue = queues.getOrInsertComputed(target.name, () => new SlotQueue(target.limits))
    queue.limits = target.limits
    const claim = { target, queue, lane, enteredAtMs: this.#clock.nowMs(), endsAtMs, onSlot: undefined }
    queue.enter(claim, position)
    return claim
  }

  /** Gives up a slot or a position. Call it once for each claim. */
  release(claim: SlotClaim, result: SlotResult): void {
    const { queue, target } = claim
    const started = queue.leave(claim, result, this.#clock.nowMs())
    if (queue.isUnused) this.#queues[target.kind].delete(target.name)
    for (const { onSlot } of started) onSlot?.()
  }
}
