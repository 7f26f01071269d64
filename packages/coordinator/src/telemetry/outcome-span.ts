import { ROOT_CONTEXT, type Span } from '@opentelemetry/api'
import type { DecisionRecord } from '@verdict/protocol'
import { contextOf, isRecorded, isSampled, labels, type SpanStarter, spanAttributes } from '@verdict/protocol/telemetry'
import { describeReason, fail } from './span.ts'

/** How a transaction has ended, and the trace in which it began. */
export type FinalOutcome = Pick<DecisionRecord, 'id' | 'outcome'> & {
  readonly [Key in 'trace' | 'reason' | 'hazards']?: DecisionRecord[Key] | undefined
}

/**
 * Adds a span without duration to the original trace of a transaction, if that trace is sampled. It shows the outcome,
 * and links to `work`, which ran in separate traces. The links of that work point the other way, and most backends
 * cannot follow a link backwards.
 */
export function traceOutcome(
  tracer: SpanStarter,
  name: string,
  { id, outcome, trace, reason, hazards = [] }: FinalOutcome,
  work: readonly Span[],
): void {
  if (trace === undefined || !isSampled(trace)) return
  const attributes = { [spanAttributes.transaction]: id, [labels.outcome]: outcome }
  const links = work.filter(isRecorded).map((linked) => ({ context: linked.spanContext() }))
  const span = tracer.startSpan(name, { attributes, links }, contextOf(trace, ROOT_CONTEXT))
  if (reason !== undefined) describeReason(span, reason)
  const [hazard] = hazards
  if (hazard !== undefined) {
    span.setAttribute(labels.hazard, hazard.kind)
    fail(span, hazard.kind, `${hazard.participant} did not apply the outcome as it was decided`)
  }
  span.end()
}
