import { WaitingList } from './waiting-list.ts'

/**
 * How many turns go to the newest waiter for each transaction that the wait has ruined. Serving the newest ruins the
 * oldest, so it continues only while more than one transaction is lost for this many that are served. A pool of workers
 * loses fewer, and returns to the order of arrival. Customers leave long before their budget ends, and usually try
 * again, so they count for more.
 */
const newestTurnsFor = { 'budget-spent': 3, 'client-left': 8 } as const

/** A lane that holds less than this share of the slots is served before the others. */
const smallShare = 1 / 8

/** From this many waiters on, a lane counts as crowded although it has lost nothing. */
const crowdedWaiters = 1_024

/** With fewer waiters, a lane refuses nothing on arrival. The margin keeps a lane that does so crowded. */
const hopelessWaiters = crowdedWaiters + 128

/** A transaction must be able to finish this share of its budget before the end, but at most `maxMarginMs` before. */
const marginShare = 0.1
const maxMarginMs = 2_000

/** The slots that an adapting limit gives up for each failure. It gains one for each success. */
const slotsPerFailure = 4

/** A transaction that holds a slot or waits for one. */
export interface Entry {
  /** Transactions with the same lane run the same code, so they probably need the same services. */
  readonly lane: string
  readonly enteredAtMs: number
  /** When its budget ends. */
  readonly endsAtMs: number
}

export interface Limits {
  readonly slots: number
  /** Further slots for lanes that hold next to none. */
  readonly spareSlots: number
  /** If set, the real capacity is unknown, and failures lower the limit as far as this. */
  readonly minSlots?: number
}

class Lane<E extends Entry> {
  held = 0
  readonly waiting = new WaitingList<E>()
  /** The waiters whose HTTP client has left. */
  readonly abandoned = new WaitingList<E>()
  /** How many of the next turns go to the newest waiter. The lane is overloaded while there are any. */
  newestTurns = 0
  /** The shortest time for which a success held its slot, since the lane last had no waiter. */
  shortestMs: number | undefined
  /** A moving average of the time for which a success holds its slot. */
  usualMs: number | undefined
  /** Whether its callbacks have so far used the slot at once when they got it in advance. */
  isPredictable = true

  get size(): number {
    return this.waiting.size + this.abandoned.size
  }

  /** A few abandoned waiters keep their turn. More go last, because serving them would make further clients leave. */
  get oldest(): E | undefined {
    const awaited = this.waiting.first
    const abandoned = this.abandoned.first
    if (awaited === undefined || abandoned === undefined) return awaited ?? abandoned
    return this.abandoned.size <= this.held + 1 && abandoned.enteredAtMs < awaited.enteredAtMs ? abandoned : awaited
  }

  /** How long a new transaction would take if all were served in the order of arrival. */
  get expectedMs(): number {
    return (this.usualMs ?? Infinity) * (1 + this.waiting.size / Math.max(1, this.held))
  }

  noteSuccess(heldMs: number): void {
    this.shortestMs = Math.min(this.shortestMs ?? Infinity, heldMs)
    this.usualMs = 0.9 * (this.usualMs ?? heldMs) + 0.1 * heldMs
  }
}

/**
 * Decides which transaction gets the next of a limited number of slots, and how long each may wait. It uses no clock
 * and no callbacks. `../DESIGN.md` has the reasons for its rules.
 */
export class SlotQueue<E extends Entry> {
  limits: Limits
  readonly #lanes = new Map<string, Lane<E>>()
  readonly #holders = new Map<E, { readonly sinceMs: number; readonly isSpare: boolean }>()
  #sparesHeld = 0
  /** By how much failures have lowered the limit. */
  #withheld = 0

  constructor(limits: Limits) {
    this.limits = limits
  }

  get isUnused(): boolean {
    return this.#lanes.size === 0
  }

  /** Returns the kind of the entry's slot, or undefined if it has none. */
  slotOf(entry: E): 'regular' | 'spare' | undefined {
    const holder = this.#holders.get(entry)
    return holder && (holder.isSpare ? 'spare' : 'regular')
  }

  /** Whether a new transaction of this lane will probably need a slot, and wait long for it or be refused. */
  isCrowded(name: string): boolean {
    const lane = this.#lanes.get(name)
    return lane?.isPredictable === true && (lane.newestTurns > 0 || lane.size >= crowdedWaiters)
  }

  /** Gives the entry a slot and returns true, or makes it wait. */
  enter(entry: E, position: 'first' | 'last' = 'last'): boolean {
    const lane = this.#lanes.get(entry.lane) ?? new Lane()
    this.#lanes.set(entry.lane, lane)
    if (lane.size === 0 && this.#hasSlotFor(lane)) {
      this.#occupy(entry, lane, entry.enteredAtMs)
      return true
    }
    if (lane.size === 0) lane.shortestMs = undefined
    lane.waiting.add(entry, position)
    return false
  }

  /**
   * Whether a transaction should be refused at once, because its lane already has more than it can serve within the
   * given budget. Keeping thousands of requests until they expire would take the time that the commits need. The
   * start of a batch is slow, so the estimate counts only after the oldest has waited for a tenth of that budget.
   */
  isHopeless(name: string, budgetMs: number, nowMs: number): boolean {
    const lane = this.#lanes.get(name)
    if (lane === undefined || lane.waiting.size < hopelessWaiters) return false
    return nowMs - (lane.oldest?.enteredAtMs ?? nowMs) > budgetMs / 10 && lane.expectedMs > budgetMs
  }

  /**
   * Returns the time after which a waiter could not finish within its budget, even if it were as quick as the quickest
   * of its lane. Because that is an estimate, a waiter always gets half of its time.
   */
  latestStartMs(entry: E): number {
    const leftMs = entry.endsAtMs - entry.enteredAtMs
    const neededMs = (this.#laneOf(entry).shortestMs ?? 0) + Math.min(marginShare * leftMs, maxMarginMs)
    return entry.endsAtMs - Math.min(neededMs, leftMs / 2)
  }

  /**
   * Records that the HTTP client of a waiter or a holder has left. The order stays as it is if it now serves others in
   * half of the time that this client has waited.
   */
  abandon(entry: E, nowMs: number): void {
    const lane = this.#laneOf(entry)
    if (lane.waiting.delete(entry)) lane.abandoned.add(entry)
    const isTooSlow = lane.expectedMs > (nowMs - entry.enteredAtMs) / 2
    addNewestTurns(lane, isTooSlow ? newestTurnsFor['client-left'] : 0)
  }

  /**
   * Removes a waiter or a holder, and returns the waiters that have a slot now.
   * @param result `too-slow` if the transaction ran out of time or met an overloaded service, and `unused` if it got
   *   the slot in advance and did not need it then
   */
  leave(entry: E, result: SlotResult, nowMs: number): E[] {
    const lane = this.#laneOf(entry)
    const holder = this.#holders.get(entry)
    if (holder === undefined) stopWaiting(lane, entry)
    else {
      this.#adaptLimit(result)
      this.#holders.delete(entry)
      lane.held -= 1
      if (holder.isSpare) this.#sparesHeld -= 1
      if (result === 'success') lane.noteSuccess(nowMs - holder.sinceMs)
      if (result === 'unused') lane.isPredictable = false
    }
    addNewestTurns(lane, result === 'too-slow' ? newestTurnsFor['budget-spent'] : 0)
    if (lane.held === 0 && lane.size === 0) this.#lanes.delete(entry.lane)
    return this.#fillSlots(nowMs)
  }

  #fillSlots(nowMs: number): E[] {
    const started: E[] = []
    for (;;) {
      const lane = this.#nextLane()
      const entry = lane && (lane.newestTurns > 0 ? lane.waiting.last : lane.oldest)
      if (lane === undefined || entry === undefined) return started
      stopWaiting(lane, entry)
      addNewestTurns(lane, -1)
      this.#occupy(entry, lane, nowMs)
      started.push(entry)
    }
  }

  /** Small lanes go first and overloaded ones last. Among equals, the budget that ends first wins. */
  #nextLane(): Lane<E> | undefined {
    let best: { readonly lane: Lane<E>; readonly priority: number; readonly endsAtMs: number } | undefined
    for (const lane of this.#lanes.values()) {
      const endsAtMs = lane.oldest?.endsAtMs
      if (endsAtMs === undefined || !this.#hasSlotFor(lane)) continue
      const priority = (lane.held < smallShare * this.#limit ? 2 : 0) + (lane.newestTurns === 0 ? 1 : 0)
      if (best === undefined || (priority - best.priority || best.endsAtMs - endsAtMs) > 0)
        best = { lane, priority, endsAtMs }
    }
    return best?.lane
  }

  #adaptLimit(result: SlotResult): void {
    const { slots, minSlots } = this.limits
    if (minSlots === undefined) return
    if (result === 'success') this.#withheld = Math.max(0, this.#withheld - 1)
    if (result === 'too-slow') this.#withheld = Math.min(slots - minSlots, this.#withheld + slotsPerFailure)
  }

  get #limit(): number {
    return this.limits.slots - this.#withheld
  }

  get #hasRegularSlot(): boolean {
    return this.#holders.size - this.#sparesHeld < this.#limit
  }

  /** A lane must hold fewer slots than there are spare ones left, so that a lane that hangs cannot take them all. */
  #hasSlotFor(lane: Lane<E>): boolean {
    return this.#hasRegularSlot || lane.held < this.limits.spareSlots - this.#sparesHeld
  }

  #occupy(entry: E, lane: Lane<E>, sinceMs: number): void {
    const isSpare = !this.#hasRegularSlot
    this.#holders.set(entry, { sinceMs, isSpare })
    lane.held += 1
    if (isSpare) this.#sparesHeld += 1
  }

  #laneOf(entry: E): Lane<E> {
    const lane = this.#lanes.get(entry.lane)
    if (lane === undefined) throw new Error('Broken invariant: a transaction is not in the queue that it has entered.')
    return lane
  }
}

/** How a transaction has fared when it leaves a queue. */
export type SlotResult = 'success' | 'too-slow' | 'unused' | 'other'

function stopWaiting<E extends Entry>(lane: Lane<E>, entry: E): void {
  if (!lane.waiting.delete(entry)) lane.abandoned.delete(entry)
}

/** There are never more such turns than waiters, so that a past overload does not affect the next burst. */
function addNewestTurns<E extends Entry>(lane: Lane<E>, count: number): void {
  lane.newestTurns = Math.max(0, Math.min(lane.newestTurns + count, lane.waiting.size))
}
