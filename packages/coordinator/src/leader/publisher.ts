import {
  type Announce,
  type Answer,
  answerSubject,
  encodePacket,
  type GroupId,
  type GroupMessage,
  type InstanceId,
  type Message,
  type ParticipantName,
  type Recalled,
  type ReplyAddress,
  type Subjects,
} from '@verdict/protocol'
import type { ReplicaId } from '@verdict/raft'
import { type Bus, PayloadTooLargeError, type PublishOptions } from '@verdict/runtime'
import type { Instrumentation } from '../telemetry/instrumentation.ts'

export interface PublisherPorts {
  readonly bus: Bus
  readonly subjects: Subjects
  readonly group: GroupId
  readonly replica: ReplicaId
  readonly instrumentation: Pick<Instrumentation, 'answered' | 'leaving'>
  /** Called for a message that is too large for the bus. */
  readonly tooLarge: (subject: string, why: string) => void
}

/**
 * Publishes the messages of one replica. No message expects a direct reply, because participants answer with separate
 * messages. Never throws.
 */
export class Publisher {
  readonly #ports: PublisherPorts

  constructor(ports: PublisherPorts) {
    this.#ports = ports
  }

  /** Replies with the first of these messages that fits the maximum payload, so pass the most complete one first. */
  reply(replyTo: ReplyAddress, ...messages: readonly Answer[]): void {
    const { inbox, request } = replyTo
    const subject = answerSubject(inbox, { kind: 'replica', group: this.#ports.group, replica: this.#ports.replica })
    this.#ports.instrumentation.answered(replyTo, messages[0])
    if (messages.some((message) => this.#publish(subject, request, message))) return
    const message =
      'The reply is larger than the maximum message size. Request less data, or raise max_payload of NATS.'
    this.#publish(subject, request, { type: 'failure', code: 'payload-too-large', message })
  }

  /** Sends to one instance of a participant, to any of them, or to all. */
  send(
    participant: ParticipantName,
    instance: InstanceId | 'all' | undefined,
    message: Exclude<GroupMessage, Announce>,
    onNoResponders?: () => void,
  ): void {
    const { subjects, group, instrumentation } = this.#ports
    const subject = subjectOf(subjects, group, participant, instance)
    // No reply is expected. The NATS server uses this subject to report that the message had no receiver.
    const options = onNoResponders && { replyTo: subjects.vote(group, participant), onNoResponders }
    instrumentation.leaving(participant, message)
    this.#publish(subject, 0, message, options)
  }

  /**
   * Sends an announcement to one instance, or to any instance of a participant. Every release accepts announcements, so
   * this can test whether an instance is connected.
   */
  probe(
    participant: ParticipantName,
    instance: InstanceId | undefined,
    message: Announce,
    onNoResponders?: () => void,
  ): void {
    const { subjects, group } = this.#ports
    const options = onNoResponders && { replyTo: subjects.vote(group, participant), onNoResponders }
    this.#publish(subjectOf(subjects, group, participant, instance), 0, message, options)
  }

  /** Replies to an instance that has reported its store. */
  recalled(participant: ParticipantName, instance: InstanceId, message: Recalled): void {
    this.#publish(this.#ports.subjects.standingInstance(participant, instance), 0, message)
  }

  announce(message: Announce): void {
    this.#publish(this.#ports.subjects.news(this.#ports.group), 0, message)
  }

  #publish(subject: string, request: number, message: Message, options?: PublishOptions): boolean {
    try {
      this.#ports.bus.publish(subject, encodePacket({ request, message }), options)
      return true
    } catch (error) {
      if (!(error instanceof PayloadTooLargeError)) throw error
      this.#ports.tooLarge(subject, error.message)
      return false
    }
  }
}

function subjectOf(
  subjects: Subjects,
  group: GroupId,
  participant: ParticipantName,
  instance: InstanceId | 'all' | undefined,
): string {
  if (instance === undefined) return subjects.control(group, participant)
  return instance === 'all'
    ? subjects.controlAll(group, participant)
    : subjects.controlInstance(group, participant, instance)
}
