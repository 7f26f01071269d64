import type { Announce, GroupMessage, InstanceId, ParticipantName } from '@verdict/protocol'
import type { LeaderContext } from './leader-context.ts'

/** Instances that are remembered for each participant. Every start of a process makes a new one, and a few live ones are enough. */
const maxInstances = 8

type RouterContext = Pick<LeaderContext, 'publisher' | 'clock' | 'isStopped'>

/**
 * Chooses the instance of a participant to send to, among those that this leader has received messages from, the latest first. NATS could choose one
 * that hangs, again and again.
 */
export class InstanceRouter {
  readonly #context: RouterContext
  readonly #instances = new Map<ParticipantName, Set<InstanceId>>()
  readonly #lastContactAtMs = new Map<ParticipantName, number>()

  constructor(context: RouterContext) {
    this.#context = context
  }

  /** When this leader has received the last message of a participant; undefined if none. */
  lastContactAtMs(participant: ParticipantName): number | undefined {
    return this.#lastContactAtMs.get(participant)
  }

  /** @param instance undefined if the message does not name the sender */
  noteContact(participant: ParticipantName, instance: InstanceId | undefined): void {
    this.#lastContactAtMs.set(participant, this.#context.clock.nowMs())
    if (instance === undefined) return
    const instances = this.#instances.get(participant) ?? new Set()
    this.#instances.set(participant, instances)
    instances.delete(instance)
    instances.add(instance)
    if (instances.size <= maxInstances) return
    for (const oldest of instances) {
      instances.delete(oldest)
      return
    }
  }

  /**
   * Sends to an instance other than `silent`: first to the one with the latest message, then to the one before. After all of them it leaves the
   * choice to NATS, since each may hang by now.
   * @param nth how often another instance was tried before
   * @param message makes the message for each attempt, because it must carry the latest horizon
   */
  sendToAnother(
    participant: ParticipantName,
    silent: InstanceId | undefined,
    nth: number,
    message: () => Exclude<GroupMessage, Announce>,
    onNoResponders?: () => void,
  ): void {
    // The bus may still report that an earlier message had no receiver.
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

/** How many of so many attempts went to another instance than the named one, before the last: the attempts alternate. */
export function earlierTries(sent = 1): number {
  return Math.floor((sent - 1) / 2)
}
