import type { Announce, GroupMessage, InstanceId, ParticipantName } from '@verdict/protocol'
import type { LeaderContext } from './leader-context.ts'

/**
 * The number of instances remembered for each participant. Every process start creates a new instance, and a few live
 * ones are enough.
 */
const maxInstances = 8

type RouterContext = Pick<LeaderContext, 'publisher' | 'clock' | 'isStopped'>

/**
 * Chooses which instance of a participant receives a message. It prefers the instances that this leader has heard from
 * most recently, because NATS might repeatedly choose an instance that hangs.
 */
export class InstanceRouter {
  readonly #context: RouterContext
  readonly #instances = new Map<ParticipantName, Set<InstanceId>>()
  readonly #lastContactAtMs = new Map<ParticipantName, number>()

  constructor(context: RouterContext) {
    this.#context = context
  }

  /** Returns when this leader last received a message from the participant, or undefined if it never has. */
  lastContactAtMs(participant: ParticipantName): number | undefined {
    return this.#lastContactAtMs.get(participant)
  }

  /** @param instance undefined if the message does not name the sender */
  noteContact(participant: ParticipantName, instance: InstanceId | undefined): void {
    this.#lastContactAtMs.set(participant, this.#context.clock.nowMs())
    if (instance === undefined) return
    const instances = this.#instances.getOrInsertComputed(participant, () => new Set())
    instances.delete(instance)
    instances.add(instance)
    const [oldest] = instances
    if (instances.size > maxInstances && oldest !== undefined) instances.delete(oldest)
  }

  /**
   * Sends a message to an instance other than `silent`. Successive attempts go through the known instances, starting
   * with the one that was heard from most recently. After the last of them NATS chooses, because all of them may hang
   * by now.
   * @param nth the number of earlier attempts that went to other instances
   * @param message builds the message for each attempt, because it must carry the latest horizon
   */
  sendToAnother(
    participant: ParticipantName,
    silent: InstanceId | undefined,
    nth: number,
    message: () => Exclude<GroupMessage, Announce>,
    onNoResponders?: () => void,
  ): void {
    // This can be called after the stop, when the bus reports that an earlier message had no receiver.
    if (this.#context.isStopped) return
    const { publisher } = this.#context
    const instances = this.#instances.get(participant)
    const others = [...(instances ?? [])].filter((instance) => instance !== silent).toReversed()
    const other = others[nth % (others.length + 1)]
    if (other === undefined) {
      publisher.send(participant, undefined, message(), onNoResponders)
      return
    }
    publisher.send(participant, other, message(), () => {
      instances?.delete(other)
      this.sendToAnother(participant, silent, nth, message, onNoResponders)
    })
  }
}

/**
 * Attempts alternate between the branch's own instance and the others. Given the number of attempts including the
 * current one, returns how many earlier attempts went to the others.
 */
export function earlierTries(sent = 1): number {
  return Math.floor((sent - 1) / 2)
}
