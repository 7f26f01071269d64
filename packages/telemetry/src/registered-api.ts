/**
 * The OpenTelemetry API as the published package sees it: the build resolves every import of `@opentelemetry/api` to
 * this file.
 *
 * All 1.x copies of the API keep the providers of an SDK in one global object. A copy ignores that object if an older
 * copy has created it, because the providers may lack newer methods. Verdict's copy is often newer than the service's,
 * so this file reads the object itself, and supplies the missing methods. Everything that does not depend on a provider
 * comes from Verdict's copy.
 */
import * as api from '@opentelemetry/api'
import { isConfigured, isDisabled } from './environment.ts'
import { warnOfLostTelemetry } from './lost-telemetry.ts'
import { missingProviderWarning } from './vendor-tracers.ts'

export * from '@opentelemetry/api'

/** What SDKs have registered, through any copy of the API. */
interface Registered {
  readonly context?: api.ContextManager
  readonly trace?: api.TracerProvider
  readonly propagation?: api.TextMapPropagator
  readonly metrics?: api.MeterProvider
  readonly logs?: api.LoggerProvider
}

const registry = Symbol.for('opentelemetry.js.api.1')
const nothing: Registered = {}

function registered(): Registered {
  return (globalThis as { [registry]?: Registered })[registry] ?? nothing
}

/** Returns an object that behaves like `original`, except for the given methods. */
function overriding<Original extends object>(original: Original, methods: Partial<Original>): Original {
  return Object.assign(Object.create(original) as Original, methods)
}

export const context: api.ContextAPI = overriding(api.context, {
  active: () => registered().context?.active() ?? api.ROOT_CONTEXT,
  with: (within, run, self, ...args) => (registered().context ?? api.context).with(within, run, self, ...args),
  bind: (within, target) => (registered().context ?? api.context).bind(within, target),
})

export const propagation: api.PropagationAPI = overriding(api.propagation, {
  inject: (from, carrier, setter) =>
    registered().propagation?.inject(from, carrier, setter ?? api.defaultTextMapSetter),
  extract: (onto, carrier, getter) =>
    registered().propagation?.extract(onto, carrier, getter ?? api.defaultTextMapGetter) ?? onto,
})

export const trace: api.TraceAPI = overriding(api.trace, {
  getActiveSpan: () => api.trace.getSpan(context.active()),
  getTracerProvider: () => registered().trace ?? api.trace.getTracerProvider(),
  getTracer(name, version) {
    const tracer = perProvider(
      () => trace.getTracerProvider(),
      (provider) => provider.getTracer(name, version),
    )
    return {
      startSpan(title, options, within = context.active()) {
        if (!isChecked) checkProviders()
        return withLinks(tracer().startSpan(title, options, within))
      },
      startActiveSpan: (...args: readonly unknown[]) =>
        Reflect.apply(Reflect.get(tracer(), 'startActiveSpan'), tracer(), args),
    }
  },
})

export const metrics: api.MetricsAPI = overriding(api.metrics, {
  getMeterProvider: () => registered().metrics ?? api.metrics.getMeterProvider(),
  getMeter(name, version, options) {
    hasMeterWithoutSdk ||= registered().metrics === undefined
    return withGauges(metrics.getMeterProvider().getMeter(name, version, options))
  },
})

const noLogger: api.Logger = { emit() {}, enabled: () => false }
const noLoggers: api.LoggerProvider = { getLogger: () => noLogger }

/** Logs are part of the API from version 1.10, and Verdict's copy may be 1.9. */
export const logs: Pick<typeof api.logs, 'getLogger' | 'getLoggerProvider'> = {
  getLoggerProvider: () => registered().logs ?? noLoggers,
  getLogger(name, version) {
    const logger = perProvider(logs.getLoggerProvider, (provider) => provider.getLogger(name, version))
    return { emit: (record) => logger().emit(record), enabled: (options) => logger().enabled(options) }
  },
}

/**
 * Returns a function that returns what `make` has made of the current provider, because an SDK may be registered later.
 */
function perProvider<Provider, Result>(current: () => Provider, make: (provider: Provider) => Result): () => Result {
  let last: { readonly provider: Provider; readonly result: Result } | undefined
  return () => {
    const provider = current()
    if (last === undefined || last.provider !== provider) last = { provider, result: make(provider) }
    return last.result
  }
}

/** Before API 1.9 a span cannot get links after its start. Such links are dropped. */
function withLinks(span: api.Span): api.Span {
  if (typeof span.addLink === 'function') return span
  return Object.assign(span, { addLink: () => span, addLinks: () => span })
}

/** Before API 1.9 a meter has no synchronous gauges. Their values are dropped. */
function withGauges(meter: api.Meter): api.Meter {
  if (typeof meter.createGauge === 'function') return meter
  return overriding(meter, { createGauge: () => ({ record() {} }) })
}

let isChecked = false
let hasMeterWithoutSdk = false

/**
 * Warns if telemetry is wanted but will be lost. It runs at the first span, when a service has had time to start its
 * SDK.
 */
function checkProviders(): void {
  isChecked = true
  const { trace: tracers, metrics: meters } = registered()
  const vendorWarning = tracers === undefined && !isDisabled(process.env) ? missingProviderWarning() : undefined
  if (vendorWarning !== undefined) warnOfLostTelemetry(vendorWarning)
  else if (tracers === undefined && meters === undefined && isConfigured(process.env))
    warnOfLostTelemetry(
      'OTEL_* variables configure an exporter, but no OpenTelemetry SDK is registered in this process, so the spans and metrics of Verdict are not ' +
        "exported. Start your SDK, or call startTelemetry() of 'verdict/telemetry', before you start Verdict.",
    )
  else if (meters !== undefined && hasMeterWithoutSdk)
    warnOfLostTelemetry(
      'The OpenTelemetry SDK was started after Verdict, so the metrics of Verdict are not exported. Start the SDK before you start Verdict.',
    )
}
