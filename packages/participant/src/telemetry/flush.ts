import { logs, metrics, type ProxyTracerProvider, trace } from '@opentelemetry/api'
import { processClock, withTimeLimit } from '@verdict/runtime/internal'

/** Time limit of the last export, in case the collector hangs. */
const flushMs = 2_000

/** A method that SDK providers have, but the API does not declare. */
interface Flushable {
  readonly forceFlush?: () => Promise<void>
}

/**
 * Exports the waiting spans, metrics and log records of any OpenTelemetry SDK in this process. Takes at most 2 s, and
 * never rejects.
 */
export async function flushTelemetry(): Promise<void> {
  // Not `instanceof`: the proxy may belong to another copy of the API.
  const tracing: Partial<ProxyTracerProvider> = trace.getTracerProvider()
  const providers: readonly object[] = [
    tracing.getDelegate?.() ?? tracing,
    metrics.getMeterProvider(),
    logs.getLoggerProvider(),
  ]
  await withTimeLimit(processClock, flushMs, () => {
    const flushed = providers.map(async (provider: Flushable) => await provider.forceFlush?.())
    return Promise.allSettled(flushed)
  })
}
