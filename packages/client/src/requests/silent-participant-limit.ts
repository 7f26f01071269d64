import { type ParticipantName, type Reason, reasonCodes } from '@verdict/protocol'
import type { Clock, Timer } from '@verdict/runtime'
import { TransientMap } from '@verdict/runtime/internal'

/**
 * A participant counts as silent after this time without a reply. It is shorter than a branch's wait for admission
 * (`settings.lockTimeoutMs`), so transactions that do not need that participant are delayed but not refused.
 */
export const silentAfterMs = 2_000

/** The fraction of the caller's database capacity that may wait for one silent participant. */
const maxWaitingFraction = 1 / 4

interface WaitingCall {
  readonly capacity: number
  readonly giveUp: (reason: Reason) => void
}

interface AwaitedParticipant {
  /** The calls without a reply, the oldest first. */
  readonly calls: TransientMap<WaitingCall, true>
  /** When the last reply came, or the first of these calls began. */
  lastReplyAtMs: number
  timer: Timer | undefined
}

/**
 * Prevents an unresponsive participant from using up all branches of its caller's database. A transaction holds its
 * branch there while it waits for calls, so at most a quarter of the branches may wait for one silent participant.
 * There is no limit while the participant replies.
 */
export class SilentParticipantLimit {
  readonly #clock: Pick<Clock, 'nowMs' | 'after'>
  readonly #awaited = new Map<ParticipantName, AwaitedParticipant>()

  constructor(clock: Pick<Clock, 'nowMs' | 'after'>) {
    this.#clock = clock
  }

  /**
   * Counts a call until the returned function is called.
   * @param capacity the branch limit of the caller's own database
   * @param giveUp aborts the transaction, and may be called before `enter` returns
   */
  enter(participant: ParticipantName, capacity: number, giveUp: (reason: Reason) => void): () => void {
    const awaited = this.#awaited.getOrInsertComputed(participant, () => ({
      calls: new TransientMap(),
      lastReplyAtMs: this.#clock.nowMs(),
      timer: undefined,
    }))
    const call = { capacity, giveUp }
    awaited.calls.set(call, true)
    this.#check(participant, awaited)
    return () => {
      awaited.calls.delete(call)
      if (awaited.calls.size > 0) return
      awaited.timer?.cancel()
      this.#awaited.delete(participant)
    }
  }

  /** Records any reply from the participant, including one that only reports that an operation is still running. */
  noteReply(participant: ParticipantName): void {
    const awaited = this.#awaited.get(participant)
    if (awaited !== undefined) awaited.lastReplyAtMs = this.#clock.nowMs()
  }

  /**
   * If the participant is silent, aborts the newest calls that exceed the limit. Otherwise schedules the next check.
   */
  #check(participant: ParticipantName, awaited: AwaitedParticipant): void {
    const silentInMs = awaited.lastReplyAtMs + silentAfterMs - this.#clock.nowMs()
    if (silentInMs > 0) {
      awaited.timer ??= this.#clock.after(silentInMs, () => {
        awaited.timer = undefined
        this.#check(participant, awaited)
      })
      return
    }
    let nth = 0
    for (const { capacity, giveUp } of [...awaited.calls.keys()]) {
      nth += 1
      const limit = Math.max(1, Math.floor(capacity * maxWaitingFraction))
      if (nth > limit) giveUp(tooMany(participant, limit))
    }
  }
}

function tooMany(participant: ParticipantName, limit: number): Reason {
  return {
    code: reasonCodes.overloaded,
    message: `${participant} has not answered for ${silentAfterMs} ms, and ${limit} transactions that are waiting for it already hold a branch in this service's database. That is the limit, at most a quarter of the database's capacity, so that transactions that do not need ${participant} can still run. Try again once it answers.`,
    retryable: true,
  }
}
