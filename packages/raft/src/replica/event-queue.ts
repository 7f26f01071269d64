import type { Event } from '../core/leader/event.ts'
import type { Message } from '../core/leader/message.ts'
import type { RaftSettings } from '../core/leader/settings.ts'
import type { ReplicaId } from '../core/log/entry.ts'

type QueueSettings = Pick<RaftSettings, 'maxMessagesPerTurn' | 'maxMessageBytesPerTurn'>

/**
 * Collects the events for the core's next turn. The number and size of messages from other replicas are limited, so
 * that neither memory use nor the length of a turn depends on what they send. Further messages are dropped, as on a
 * lossy network.
 */
export class EventQueue {
  /** Messages dropped since the start, because the queue was full. */
  lost = 0
  readonly #settings: QueueSettings
  #events: Event[] = []
  #messages = 0
  #bytes = 0

  constructor(settings: QueueSettings) {
    this.#settings = settings
  }

  add(event: Event): void {
    this.#events.push(event)
  }

  hasRoom(): boolean {
    const { maxMessagesPerTurn, maxMessageBytesPerTurn } = this.#settings
    return this.#messages < maxMessagesPerTurn && this.#bytes < maxMessageBytesPerTurn
  }

  addMessage(from: ReplicaId, message: Message, bytes: number): void {
    this.#messages++
    this.#bytes += bytes
    this.#events.push({ kind: 'received', from, message })
  }

  /** Removes and returns all events, in order. */
  take(): readonly Event[] {
    const events = this.#events
    this.#events = []
    this.#messages = 0
    this.#bytes = 0
    return events
  }
}
