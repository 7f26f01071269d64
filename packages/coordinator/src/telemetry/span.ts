import { type Span, SpanKind, type SpanOptions, SpanStatusCode } from '@opentelemetry/api'
import type { BranchList, ParticipantName, Reason, TraceContext, TransactionId } from '@verdict/protocol'
import { conventions, labels, rpcSystem, spanAttributes, traceField } from '@verdict/protocol/telemetry'

/** The trace field of a message. */
export interface TraceField {
  readonly trace?: TraceContext
}

/** Why the work of a leader ends early. */
export const leadershipLost = 'leadership lost; the next leader continues'

/** The options of a span for a message to a participant that requires an answer. */
export function toParticipant(
  method: string,
  id: TransactionId,
  participant: ParticipantName,
): SpanOptions & { readonly attributes: Record<string, string | number> } {
  return {
    kind: SpanKind.CLIENT,
    attributes: {
      [conventions.rpcSystem]: rpcSystem,
      [conventions.rpcMethod]: method,
      [spanAttributes.transaction]: id,
      [labels.participant]: participant,
    },
  }
}

/**
 * The trace field for a span. Without an SDK a root span is invalid: then the message carries the transaction's own
 * trace.
 */
export function traceOf(span: Span, transaction: TraceContext | undefined): TraceField {
  const field = traceField(span.spanContext())
  return field.trace === undefined && transaction !== undefined ? { trace: transaction } : field
}

/** How the branches of a list run. */
export function modeOf(list: BranchList | undefined): 'interactive' | 'one-shot' {
  return list?.[0]?.kind === 'oneShot' ? 'one-shot' : 'interactive'
}

/** Adds the code and the message of a reason. */
export function describeReason(span: Span, { code, message }: Pick<Reason, 'code' | 'message'>): void {
  span.setAttributes({ [spanAttributes.reasonCode]: code, [spanAttributes.reasonMessage]: message })
}

/** Marks a span as failed, with an error code. */
export function fail(span: Span, code: string, message: string): void {
  span.setAttribute(conventions.errorType, code)
  span.setStatus({ code: SpanStatusCode.ERROR, message })
}

/** Ends a span whose work is not completed here. */
export function abandon(span: Span, why: string): void {
  span.setStatus({ code: SpanStatusCode.ERROR, message: why })
  span.end()
}
