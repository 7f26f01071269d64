import {
  type Context,
  createTraceState,
  isSpanContextValid,
  type Link,
  type SpanContext,
  TraceFlags,
  trace,
} from '@opentelemetry/api'
import { maxTracestateLength, type TraceContext } from '../model/trace.ts'

/** W3C trace context, level 1. Only this version is written, and later versions keep its form. */
const version = '00'

/** Positions of the fields in a traceparent. Nearly every message has one, so it is not split. */
const traceIdAt = 3
const spanIdAt = 36
const flagsAt = 53

/**
 * The setter: a span as a message field, or nothing without a span. It writes W3C trace context whatever propagators
 * are configured, since the field is also stored in records, which outlive a configuration.
 */
export function traceField(span: SpanContext | undefined): { readonly trace?: TraceContext } {
  if (span === undefined || !isSpanContextValid(span)) return {}
  const { traceId, spanId, traceFlags, traceState } = span
  const traceparent = `${version}-${traceId}-${spanId}-${traceFlags.toString(16).padStart(2, '0')}`
  const tracestate = traceState?.serialize()
  if (!tracestate || tracestate.length > maxTracestateLength) return { trace: { traceparent } }
  return { trace: { traceparent, tracestate } }
}

/** The getter: a context with the span of a message or record as its remote parent; `onto` when that has none. */
export function contextOf(found: TraceContext | undefined, onto: Context): Context {
  const span = found === undefined ? undefined : spanContextOf(found)
  return span === undefined ? onto : trace.setSpanContext(onto, span)
}

/** Whether the sampler that began this span decided to record it. */
export function isSampled({ traceparent }: TraceContext): boolean {
  return (flagsOf(traceparent) & TraceFlags.SAMPLED) !== 0
}

/** Links to these spans, for work that no caller waits for. */
export function linksTo(found: Iterable<TraceContext | undefined>): Link[] {
  return [...found].flatMap((one) => {
    const context = one === undefined ? undefined : spanContextOf(one)
    return context === undefined ? [] : [{ context }]
  })
}

function spanContextOf({ traceparent, tracestate }: TraceContext): SpanContext | undefined {
  const span = {
    traceId: traceparent.slice(traceIdAt, traceIdAt + 32),
    spanId: traceparent.slice(spanIdAt, spanIdAt + 16),
    traceFlags: flagsOf(traceparent),
    isRemote: true,
  }
  if (!isSpanContextValid(span)) return undefined
  return tracestate === undefined ? span : { ...span, traceState: createTraceState(tracestate) }
}

function flagsOf(traceparent: string): number {
  return Number.parseInt(traceparent.slice(flagsAt, flagsAt + 2), 16)
}
