import type { Clock } from '@verdict/runtime'
import { ClientError } from '../core/errors.ts'

/**
 * Calls of one participant, or commits of the same participants, that may wait at a time. It is a quarter of the client's transactions, so that one
 * participant without replies leaves room for the others.
 */
export const maxWaitingForOne = 1_024

/**
 * The same limit for participants that have not replied for `silentMs`: enough to notice that one is back, and few enough to spare the other
 * participants of these transactions.
 */
export const maxWaitingForSilent = 32

/** Longer than a reply takes that waits for a lock. */
export const silentMs = 5_000

interface Waiting {
  count: number
  /** When the last reply came, or the first request began to wait. */
  lastReplyAtMs: number
}

/** Limits how many requests of a client wait for the same participants. */
export class WaitLimit {
  readonly #clock: Pick<Clock, 'nowMs'>
  readonly #waiting = new Map<string, Waiting>()

  constructor(clock: Pick<Clock, 'nowMs'>) {
    this.#clock = clock
  }

  /**
   * Takes a slot for `target`. Returns the function that frees it, which is called with whether there was a reply; only the first call counts.
   * @throws ClientError `overloaded`
   */
  acquire(target: string): (isAnswered: boolean) => void {
    const nowMs = this.#clock.nowMs()
    const waiting = this.#waiting.get(target) ?? { count: 0, lastReplyAtMs: nowMs }
    const isSilent = nowMs - waiting.lastReplyAtMs > silentMs
    const [most, limit] = isSilent
      ? [maxWaitingForSilent, 'maxWaitingForSilent']
      : [maxWaitingForOne, 'maxWaitingForOne']
    if (waiting.count >= most) {
      throw new ClientError(
        'overloaded',
        `${waiting.count} transactions of this client are already waiting for ${target}, and the limit is ${most}${isSilent ? ' while it does not answer' : ''} (not configurable). Wait until it answers before you start more.`,
        limit,
      )
    }
    this.#waiting.set(target, waiting)
    waiting.count += 1
    let isOver = false
    return (isAnswered) => {
      if (isOver) return
      isOver = true
      if (isAnswered) waiting.lastReplyAtMs = this.#clock.nowMs()
      waiting.count -= 1
      if (waiting.count === 0) this.#waiting.delete(target)
    }
  }
}
