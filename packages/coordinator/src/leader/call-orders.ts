import {
  type CallEnded,
  type EndCall,
  type OwnerName,
  type ParticipantName,
  type ReplyAddress,
  reasonCodes,
} from '@verdict/protocol'
import type { LeaderContext } from './leader-context.ts'

/** Requests without a reply that are remembered. Operators send one at a time. */
const maxPassed = 256

/** Numbers for the requests of one term. A leader passes on fewer. */
const perTerm = 2 ** 24

/** An operator's repeated request is passed on again only after this time. Before, an instance may still be at work on it. */
const repeatMs = 1_000

interface Passed {
  readonly order: EndCall
  readonly as: OwnerName
  readonly replyTo: ReplyAddress
  readonly atMs: number
}

/**
 * Passes operators' requests for deferred calls on to the participants that store the calls (rule R34). So they need the same permission as all operator
 * commands, and a replica logs them.
 */
export class CallOrders {
  readonly #context: LeaderContext
  /** By their numbers. */
  readonly #passed = new Map<number, Passed>()
  #last: number

  constructor(context: LeaderContext) {
    this.#context = context
    this.#last = context.term * perTerm // no other leader has these numbers, so a late reply to an earlier leader is recognized
  }

  /** @param as the owner's name that the request was sent under */
  take(order: EndCall, as: OwnerName, replyTo: ReplyAddress): void {
    const { clock, publisher } = this.#context
    const atMs = clock.nowMs()
    const isAtWork = [...this.#passed.values()].some(
      (passed) =>
        passed.replyTo.inbox === replyTo.inbox &&
        passed.replyTo.request === replyTo.request &&
        atMs < passed.atMs + repeatMs,
    )
    if (isAtWork) return
    this.#last += 1
    const n = this.#last
    this.#passed.set(n, { order, as, replyTo, atMs })
    const [oldest] = this.#passed.keys()
    if (oldest !== undefined && this.#passed.size > maxPassed) this.#passed.delete(oldest)
    const { participant } = order
    publisher.send(participant, undefined, { ...order, passed: { as, n } }, () => {
      const message = `No instance of ${participant} is connected. Check that its service runs, under this name and in the same namespace.`
      this.answered(participant, {
        type: 'callEnded',
        n,
        refused: { code: reasonCodes.unreachable, message, retryable: true },
      })
    })
  }

  answered(participant: ParticipantName, answer: CallEnded): void {
    const { publisher, observe } = this.#context
    const passed = this.#passed.get(answer.n)
    if (passed?.order.participant !== participant) return
    this.#passed.delete(answer.n)
    const { order, as, replyTo } = passed
    const { ended, count } = answer
    if (order.end !== undefined && ended)
      observe({
        kind: 'callEnded',
        participant,
        key: order.key,
        ...order.end,
        as,
        ...(count !== undefined && { count }),
      })
    publisher.reply(replyTo, answer)
  }
}
