import {
  type CallEnded,
  type EndCall,
  type OwnerName,
  type ParticipantName,
  type ReplyAddress,
  reasonCodes,
} from '@verdict/protocol'
import type { LeaderContext } from './leader-context.ts'

/** The maximum number of unanswered requests that are remembered. Operators send one request at a time. */
const maxForwarded = 256

/** The size of the range of request numbers that each term gets. No leader forwards that many requests. */
const numbersPerTerm = 2 ** 24

/**
 * A repeated request is forwarded again only after this time, because until then an instance may still be working on
 * it.
 */
const repeatMs = 1_000

interface Forwarded {
  readonly order: EndCall
  readonly as: OwnerName
  readonly replyTo: ReplyAddress
  readonly atMs: number
}

/**
 * Forwards operators' requests about deferred calls to the participants that store the calls (rule R34). Because the
 * requests go through the leader, they need the same permission as all other operator commands, and a replica logs
 * them.
 */
export class CallOrders {
  readonly #context: LeaderContext
  /** The forwarded requests that have no reply yet, by request number. */
  readonly #forwarded = new Map<number, Forwarded>()
  #last: number

  constructor(context: LeaderContext) {
    this.#context = context
    // No other leader has these numbers, so a late reply to an earlier leader is recognized.
    this.#last = context.term * numbersPerTerm
  }

  /** @param as the owner name under which the request was sent */
  take(order: EndCall, as: OwnerName, replyTo: ReplyAddress): void {
    const { clock, publisher } = this.#context
    const atMs = clock.nowMs()
    const isInProgress = [...this.#forwarded.values()].some(
      (passed) =>
        passed.replyTo.inbox === replyTo.inbox &&
        passed.replyTo.request === replyTo.request &&
        atMs < passed.atMs + repeatMs,
    )
    if (isInProgress) return
    this.#last += 1
    const n = this.#last
    this.#forwarded.set(n, { order, as, replyTo, atMs })
    const [oldest] = this.#forwarded.keys()
    if (oldest !== undefined && this.#forwarded.size > maxForwarded) this.#forwarded.delete(oldest)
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
    const passed = this.#forwarded.get(answer.n)
    if (passed?.order.participant !== participant) return
    this.#forwarded.delete(answer.n)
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
