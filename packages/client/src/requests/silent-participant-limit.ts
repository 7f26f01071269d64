import { type ParticipantName, type Reason, reasonCodes } from '@verdict/protocol'
import type { Clock, Timer } from '@verdict/runtime'

/**
 * After this time without a reply a participant counts as silent. It is shorter than a branch waits for admission (`settings.lockTimeoutMs`): what needs
 * nothing of the silent one is delayed, and not refused.
 */
export const silentAfterMs = 2_000

/** The part of the own database's branches that may wait for one silent participant. */
const share = 1 / 4

interface Waiting {
  readonly capacity: number
  readonly giveUp: (reason: Reason) => void
}

interface Awaited {
  /** The calls without a reply, the oldest first. */
  readonly calls: Set<Waiting>
  /** When the last reply came, or the first of these calls began. */
  lastReplyAtMs: number
  timer: Timer | undefined
}

/**
 * Keeps a silent participant from taking the whole database of its callers. A transaction that has a branch there keeps it while it waits for others, so no
 * more than a quarter of the branches may wait for one that does not reply. There is no limit while it replies.
 */
export class SilentParticipantLimit {
  readonly #clock: Pick<Clock, 'nowMs' | 'after'>
  readonly #awaited = new Map<ParticipantName, Awaited>()

  constructor(clock: Pick<Clock, 'nowMs' | 'after'>) {
    this.#clock = clock
  }

  /**
   * Counts a call until the returned function is called.
   * @param capacity how many branches the caller's own database takes
   * @param giveUp ends the transaction, now or later
   */
  enter(participant: ParticipantName, capacity: number, giveUp: (reason: Reason) => void): () => void {
    const awaited: Awaited = this.#awaited.get(participant) ?? {
      calls: new Set(),
      lastReplyAtMs: this.#clock.nowMs(),
      timer: undefined,
    }
    this.#awaited.set(participant, awaited)
    const call = { capacity, giveUp }
    awaited.calls.add(call)
    this.#check(participant, awaited)
    return () => {
      awaited.calls.delete(call)
      if (awaited.calls.size > 0) return
      awaited.timer?.cancel()
      this.#awaited.delete(participant)
    }
  }

  /** The participant has sent a reply, which may also be that an operation is still running. */
  noteReply(participant: ParticipantName): void {
    const awaited = this.#awaited.get(participant)
    if (awaited !== undefined) awaited.lastReplyAtMs = this.#clock.nowMs()
  }

  /** Gives up the youngest calls if there are too many of them and the participant is silent. Else looks again when it may be. */
  #check(participant: ParticipantName, awaited: Awaited): void {
    const silentInMs = awaited.lastReplyAtMs + silentAfterMs - this.#clock.nowMs()
    if (silentInMs > 0) {
      awaited.timer ??= this.#clock.after(silentInMs, () => {
        awaited.timer = undefined
        this.#check(participant, awaited)
      })
      return
    }
    let nth = 0
    for (const { capacity, giveUp } of [...awaited.calls]) {
      nth += 1
      const most = Math.max(1, Math.floor(capacity * share))
      if (nth > most) giveUp(tooMany(participant, most, capacity))
    }
  }
}

function tooMany(participant: ParticipantName, most: number, capacity: number): Reason {
  return {
    code: reasonCodes.overloaded,
    message: `${participant} has not answered for ${silentAfterMs} ms, and ${most} transactions that are waiting for it already hold a branch in this service's database. That is the limit, a quarter of the capacity of ${capacity} (not configurable), so that transactions that do not need ${participant} can still run. Try again once it answers.`,
    retryable: true,
  }
}
