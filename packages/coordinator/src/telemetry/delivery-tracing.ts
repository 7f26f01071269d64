import { type Context, ROOT_CONTEXT, type Span } from '@opentelemetry/api'
import type { DecisionRecord, HazardKind, OutcomeMessage, ParticipantName } from '@verdict/protocol'
import {
  labels,
  linksTo,
  methodName,
  methods,
  type SpanStarter,
  spanAttributes,
  spanNames,
  startChildSpan,
} from '@verdict/protocol/telemetry'
import { traceOutcome } from './outcome-span.ts'
import { abandon, fail, type TraceField, toParticipant, traceOf } from './span.ts'

/** An outcome on its way to one participant. */
interface SentOutcome {
  readonly span: Span
  readonly attempt: number
}

/**
 * The spans of one outcome: one for each message to a participant, until that has acknowledged or gets the next one.
 * The first ones belong to the commit. All others, and those of records from the store, are separate traces.
 */
export class DeliveryTracing {
  readonly #within: Context | undefined
  readonly #tracer: SpanStarter
  readonly #sent = new Map<ParticipantName, SentOutcome>()
  /** The last span for each participant, if it began a separate trace. */
  #separate: Map<ParticipantName, Span> | undefined

  /** @param within the context of the decision; undefined when the record was read from the store. */
  constructor(tracer: SpanStarter, within?: Context) {
    this.#tracer = tracer
    this.#within = within
  }

  /** An outcome is sent to a participant. Returns the trace field of the message. */
  sendingOutcome(participant: ParticipantName, { id, outcome, trace: transaction }: OutcomeMessage): TraceField {
    const before = this.#sent.get(participant)
    const attempt = (before?.attempt ?? 0) + 1
    this.#fail(participant, 'timeout', 'not acknowledged in time, sent again')
    const method = methodName(participant, methods.outcome)
    const options = () => {
      const spanOptions = toParticipant(method, id, participant)
      spanOptions.attributes[labels.outcome] = outcome
      if (attempt > 1) spanOptions.attributes[spanAttributes.attempt] = attempt
      return spanOptions
    }
    const within = attempt === 1 ? this.#within : undefined
    const span =
      within !== undefined
        ? startChildSpan(this.#tracer, method, within, options)
        : this.#tracer.startSpan(method, { ...options(), links: linksTo([transaction]) }, ROOT_CONTEXT)
    this.#sent.set(participant, { span, attempt })
    if (within === undefined) {
      this.#separate ??= new Map()
      this.#separate.set(participant, span)
    }
    return traceOf(span, transaction)
  }

  /** The message had no receiver. The outcome is sent to any other instance at once. */
  noResponders(participant: ParticipantName): void {
    this.#fail(participant, 'unreachable', 'no receiver, sent again to any instance')
  }

  /** A participant has acknowledged the outcome. */
  acknowledged(participant: ParticipantName): void {
    this.#open(participant)?.end()
    this.#sent.delete(participant)
  }

  /**
   * A participant could not apply the outcome. This ends the span of its message, since an acknowledgement may never
   * arrive.
   */
  hazardous(participant: ParticipantName, hazard: HazardKind): void {
    this.#open(participant)?.setAttribute(labels.hazard, hazard)
    this.#fail(participant, hazard, 'the participant could not honour the outcome')
  }

  /**
   * Every participant has acknowledged, or an operator has resolved its branch. After separate traces or a hazard, the
   * original trace gets a span.
   */
  settled(record: DecisionRecord): void {
    if (this.#separate === undefined && record.hazards.length === 0) return
    traceOutcome(this.#tracer, spanNames.settled, record, [...(this.#separate?.values() ?? [])])
  }

  /** The delivery has ended. Without a failure, participants that missed the outcome inquire. */
  ended(failure?: string): void {
    for (const { span } of this.#sent.values()) {
      if (!span.isRecording()) continue
      if (failure === undefined) span.end()
      else abandon(span, failure)
    }
  }

  #fail(participant: ParticipantName, code: string, message: string): void {
    const span = this.#open(participant)
    if (span === undefined) return
    fail(span, code, message)
    span.end()
  }

  /** The span of the last message to a participant, unless a hazard or a missing receiver has ended it. */
  #open(participant: ParticipantName): Span | undefined {
    const span = this.#sent.get(participant)?.span
    return span?.isRecording() ? span : undefined
  }
}
