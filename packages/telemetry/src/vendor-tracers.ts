/** The global objects of Datadog and Sentry. They are private, so any member may be missing. */
interface VendorGlobals {
  readonly _ddtrace?: { readonly _tracingInitialized?: boolean }
  /** It has an entry for each loaded version. */
  readonly __SENTRY__?: Readonly<Record<string, { readonly defaultCurrentScope?: SentryScope } | undefined>>
}

interface SentryScope {
  getClient?(): { getOptions?(): Readonly<Record<string, unknown>> | undefined } | undefined
}

/** Returns the warning for a process without an OpenTelemetry provider, if Datadog or Sentry traces that process. */
export function missingProviderWarning(): string | undefined {
  const { _ddtrace: datadog, __SENTRY__: sentry } = globalThis as VendorGlobals
  if (datadog?._tracingInitialized)
    return warningFor('Datadog', '`new tracer.TracerProvider().register()` after init()')
  const isSentryTracing = Object.values(sentry ?? {}).some((copy) => {
    const { dsn, enabled, tracesSampleRate, tracesSampler } =
      copy?.defaultCurrentScope?.getClient?.()?.getOptions?.() ?? {}
    return Boolean(dsn && enabled !== false && (tracesSampleRate || tracesSampler))
  })
  return isSentryTracing ? warningFor('Sentry', '`enableOpenTelemetrySetup: true` to Sentry.init()') : undefined
}

function warningFor(tool: string, line: string): string {
  return `${tool} traces this process, but no OpenTelemetry provider is registered, so its traces show no transactions. Add ${line}, as in docs/guides/sentry-and-datadog.md.`
}
