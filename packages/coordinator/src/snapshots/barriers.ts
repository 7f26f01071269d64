import {
  type Decision,
  groupOf,
  makeToken,
  type OwnerName,
  ownerOf,
  type ParticipantName,
  parseId,
  type ReplyAddress,
  type Token,
  type TransactionId,
} from '@verdict/protocol'
import type { Hold, Lift, Lifted } from '@verdict/protocol/internal'
import type { Timer } from '@verdict/runtime'
import { recordOf } from '../core/machine/records.ts'
import { horizonOf, isUnaccounted } from '../core/machine/retention.ts'
import type { Deliveries } from '../leader/deliveries.ts'
import type { LeaderContext } from '../leader/leader-context.ts'
import { type BarrierEffect, BarrierQueue, maxQueuedPerOwner } from './core/barrier-queue.ts'

/**
 * The leader's part of snapshots. It holds commits back while a client pins its read views. A commit that has not been
 * proposed has no record, so no delivery, inquiry or look can reveal it. A barrier exists only in memory and may end at
 * any time, so the reply to `lift` states whether it has held.
 */
export class Barriers {
  readonly #context: LeaderContext
  readonly #queue: BarrierQueue
  /** Commits that are proposed and not applied yet. */
  readonly #proposed = new Set<Decision>()
  /** Each function proposes a commit that the barrier holds. */
  readonly #parked: (() => void)[] = []
  #timer: Timer | undefined

  constructor(context: LeaderContext, deliveries: Pick<Deliveries, 'lagging'>) {
    const { clock, world } = context
    this.#context = context
    this.#queue = new BarrierQueue({
      newToken: () => makeToken<Token>(world.random.bytes(12)),
      lagging: (participants, minAgeMs) => {
        const proposed = minAgeMs > 0 ? [] : [...this.#proposed]
        const [undelivered] = proposed.flatMap((decision) => commitsAt(decision, participants))
        return undelivered ?? deliveries.lagging(participants, minAgeMs > 0 ? clock.wallMs() - minAgeMs : Infinity)
      },
    })
  }

  /**
   * Calls `propose` now, or when the barrier ends. Its promise settles once the delivery has begun or the proposal has
   * failed.
   */
  pass(decision: Decision, propose: () => Promise<unknown>): void {
    const { held } = this.#queue
    if (held !== undefined && commitsAt(decision, held).length > 0) {
      this.#context.instrumentation.held(decision.id)
      this.#parked.push(() => this.pass(decision, propose))
      return
    }
    this.#proposed.add(decision)
    void propose().finally(() => {
      this.#proposed.delete(decision)
      this.acknowledged()
    })
  }

  /** Called when a participant may have caught up. */
  acknowledged(): void {
    if (this.#queue.isDraining) this.#perform(this.#queue.advance(this.#context.clock.nowMs()))
  }

  /** Handles a request of a client. */
  take(message: Hold | Lift, owner: OwnerName, subject: string, replyTo: ReplyAddress): void {
    const { group, clock, publisher, refuse } = this.#context
    if (ownerOf(message.id) !== owner || groupOf(message.id) !== group) {
      refuse(subject, replyTo, `the snapshot ${message.id} does not belong to ${owner} in this group`)
    } else if (message.type === 'lift') this.#lift(message, replyTo)
    else {
      const effects = this.#queue.hold(message, replyTo, clock.nowMs())
      const why = `${maxQueuedPerOwner} snapshots of ${owner} are already waiting, which is the limit (not configurable).`
      if (effects === undefined) publisher.reply(replyTo, { type: 'failure', code: 'overloaded', message: why })
      else this.#perform(effects)
    }
  }

  /** Held commits are dropped with all other pending commits, and their clients retry at the next leader. */
  stop(): void {
    this.#timer?.cancel()
  }

  #lift({ id, token, prepared }: Lift, replyTo: ReplyAddress): void {
    const { clock, publisher, replica, term, afterLeadershipCheck } = this.#context
    const reply = (answer: Lifted['answer'], more?: Pick<Lifted, 'position'>): void =>
      publisher.reply(replyTo, { type: 'lifted', id, answer, ...more })
    const { heldMs, effects } = this.#queue.lift(id, token, clock.nowMs())
    // The records and the position are read before the held commits are proposed.
    const position = { index: replica.status().appliedIndex, term }
    const transaction = prepared.find((each) => this.#mayBeCommitted(each))
    this.#perform(effects)
    if (heldMs === undefined) reply({ kind: 'ended' })
    else if (transaction !== undefined) reply({ kind: 'unapplied', transaction })
    // A successor of this leader would have committed past the barrier.
    else afterLeadershipCheck(() => reply({ kind: 'confirmed', heldMs }, { position }), replyTo)
  }

  /** Whether another participant may have applied a transaction that is still prepared at one of them. */
  #mayBeCommitted(id: TransactionId): boolean {
    const { space } = this.#context
    const record = recordOf(space, id)
    if (record !== undefined) return record.outcome === 'committed'
    return parseId(id).epoch <= horizonOf(space) || isUnaccounted(space, id)
  }

  #perform(effects: readonly BarrierEffect[]): void {
    const { clock, publisher, isStopped } = this.#context
    if (isStopped) return
    for (const effect of effects) {
      if (effect.kind === 'reply')
        publisher.reply(effect.replyTo, { type: 'held', id: effect.id, answer: effect.answer })
      else for (const propose of this.#parked.splice(0)) propose()
    }
    this.#timer?.cancel()
    const nowMs = clock.nowMs()
    const wakeAtMs = this.#queue.wakeAtMs(nowMs)
    if (wakeAtMs === undefined) return
    this.#timer = clock.after(Math.max(1, wakeAtMs - nowMs), () => this.#perform(this.#queue.advance(clock.nowMs())))
  }
}

/** Those of the participants at which a decision commits a prepared branch. */
function commitsAt(
  { outcome, branches }: Decision,
  participants: ReadonlySet<ParticipantName>,
): readonly ParticipantName[] {
  if (outcome !== 'committed') return []
  return branches.flatMap(({ participant, vote }) =>
    vote === 'prepared' && participants.has(participant) ? [participant] : [],
  )
}
