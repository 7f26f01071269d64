// OpenTelemetry's HTTP instrumentations connect their spans through headers. These functions put Verdict's two spans of
// a request between those of the HTTP client and the server, so that the request is one branch of its trace.
import {
  type Context,
  context,
  isSpanContextValid,
  propagation,
  ROOT_CONTEXT,
  type SpanContext,
  trace,
} from '@opentelemetry/api'

/** A header line with a signature, which may cover the trace headers. */
const signature = /^(?:[^:]*|authorization:\s*\S*)(?:sign|hmac)/i

/**
 * Runs `send` below the span that an instrumentation has written into the header lines of a request, because the
 * instrumentation of undici never makes its span active. `given` are the headers that the application has set. They are
 * ignored, because they may be copies from an incoming request, whose span is outside the transaction.
 */
export function belowClientSpan<T>(lines: readonly string[], given: object, send: () => T): T {
  const active = activeSpan()
  const found = active && withoutErrors(() => trace.getSpanContext(extract(addedLines(lines, given))))
  if (found === undefined || found.traceId !== active?.traceId || found.spanId === active.spanId) return send()
  return context.with(trace.setSpanContext(context.active(), { ...found, isRemote: false }), send)
}

/**
 * Returns header lines that name the active span as the parent of the server's span. Baggage stays as it is, and so
 * does a request that names another trace, or that has a signature.
 */
export function withActiveSpan(lines: readonly string[]): readonly string[] {
  const active = activeSpan()
  if (active === undefined || lines.some((line) => signature.test(line))) return lines
  const headers: Record<string, string> = {}
  withoutErrors(() => {
    const received = extract(lines)
    const { traceId } = trace.getSpanContext(received) ?? active
    if (traceId !== active.traceId) return
    // Sentry's propagator logs a warning for any context but the active one.
    context.with(trace.setSpanContext(received, active), () => propagation.inject(context.active(), headers))
  })
  const added = Object.entries(headers).filter(([name]) => name !== 'baggage')
  const kept = lines.filter((line) => !added.some(([name]) => name.toLowerCase() === nameOf(line)))
  return [...kept, ...added.map(([name, value]) => `${name}: ${value}`)]
}

function activeSpan(): SpanContext | undefined {
  const span = trace.getActiveSpan()?.spanContext()
  return span && isSpanContextValid(span) ? span : undefined
}

/** Undici takes headers as an object, as a flat array, or as an iterable of pairs. */
function addedLines(lines: readonly string[], given: object): string[] {
  const texts = (Symbol.iterator in given ? [...(given as Iterable<unknown>)] : Object.entries(given)).flat(2)
  const names = texts.map((text) => String(text).toLowerCase())
  return lines.filter((line) => !(names.includes(nameOf(line)) && texts.includes(contentOf(line))))
}

function extract(lines: readonly string[]): Context {
  return propagation.extract(ROOT_CONTEXT, Object.fromEntries(lines.map((line) => [nameOf(line), contentOf(line)])))
}

function nameOf(line: string): string {
  return line.slice(0, line.indexOf(':')).toLowerCase()
}

function contentOf(line: string): string {
  return line.slice(line.indexOf(':') + 1).trim()
}

/** A custom propagator that throws must not fail the request. */
function withoutErrors<T>(propagate: () => T): T | undefined {
  try {
    return propagate()
  } catch {
    return undefined
  }
}
