import type { Entry, Limits, SlotQueue } from '../../../packages/client/src/queue/core/slot-queue.ts'
import { Timeline } from '../../../packages/runtime/src/simulated/timeline.ts'

export interface Request {
  readonly lane: string
  readonly holdMs: number
  readonly budgetMs: number
  /** When its HTTP client leaves. */
  readonly patienceMs: number | undefined
}

export type Queue = Pick<SlotQueue<Entry>, 'enter' | 'leave' | 'noteLoss' | 'isHopeless' | 'latestStartMs'>

/** The reference, which serves in the order of arrival and lets everyone wait until the budget ends. */
export function orderOfArrival({ slots }: Limits): Queue {
  const entries: Entry[] = []
  return {
    enter: (entry) => entries.push(entry) <= slots,
    leave(entry) {
      const index = entries.indexOf(entry)
      entries.splice(index, 1)
      return index < slots ? entries.slice(slots - 1, slots) : []
    },
    noteLoss: () => undefined,
    isHopeless: () => false,
    latestStartMs: ({ endsAtMs }) => endsAtMs,
  }
}

/** Takes requests through a queue on virtual time, as a ticket does. It is far quicker than a simulated shop. */
export class QueueModel {
  /** The longest time that a request of each lane has needed. */
  readonly longestMs = new Map<string, number>()
  /** Every request, with the time of its arrival. */
  readonly arrivals: (readonly [atMs: number, request: Request])[] = []
  /** The largest share of its budget that a request has needed. */
  largestShare = 0
  failures = 0
  readonly #timeline = new Timeline()
  readonly #queue: Queue
  readonly #starts = new Map<Entry, () => void>()

  constructor(queue: Queue) {
    this.#queue = queue
  }

  get nowMs(): number {
    return this.#timeline.nowMs
  }

  plan(delayMs: number, action: () => void): void {
    this.#timeline.plan(delayMs, undefined, action)
  }

  /** Runs until every request has ended. */
  run(): this {
    while (this.#timeline.step());
    return this
  }

  /** @param onAnswer called when the request ends or its client leaves, whichever is first */
  send(request: Request, onAnswer?: (isServed: boolean) => void): void {
    const { lane, holdMs, budgetMs, patienceMs } = request
    this.arrivals.push([this.nowMs, request])
    const queue = this.#queue
    const entry = { lane, enteredAtMs: this.nowMs, endsAtMs: this.nowMs + budgetMs }
    let isAnswered = false
    const answer = (isServed: boolean): void => {
      if (!isAnswered) onAnswer?.(isServed)
      isAnswered = true
    }
    const report = (isServed: boolean): void => {
      this.longestMs.set(lane, Math.max(this.longestMs.get(lane) ?? 0, this.nowMs - entry.enteredAtMs))
      this.largestShare = Math.max(this.largestShare, (this.nowMs - entry.enteredAtMs) / budgetMs)
      if (!isServed) this.failures += 1
      answer(isServed)
    }
    const end = (result: 'success' | 'too-slow' | 'overloaded'): void => {
      this.#starts.delete(entry)
      for (const next of queue.leave(entry, result, this.nowMs)) this.#starts.get(next)?.()
      report(result === 'success')
    }
    const start = (): void => {
      this.#starts.delete(entry)
      const leftMs = entry.endsAtMs - this.nowMs
      this.plan(Math.min(holdMs, leftMs), () => end(holdMs < leftMs ? 'success' : 'too-slow'))
    }
    const check = (): void => {
      if (!this.#starts.has(entry)) return
      const leftMs = queue.latestStartMs(entry) - this.nowMs
      if (leftMs >= 1) this.plan(leftMs, check)
      else end('overloaded')
    }
    if (queue.isHopeless(lane, budgetMs, this.nowMs)) this.plan(1, () => report(false))
    else if (queue.enter(entry)) start()
    else {
      this.#starts.set(entry, start)
      this.plan(budgetMs / 2, check)
    }
    if (patienceMs !== undefined)
      this.plan(patienceMs, () => {
        if (!isAnswered) queue.noteLoss(entry, this.nowMs)
        answer(false)
      })
  }
}
