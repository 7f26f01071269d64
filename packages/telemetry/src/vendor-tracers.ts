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
    return warningFor('Datadog', 'Add `new tracer.TracerProvider().register()` after init()')
  const tracing = Object.entries(sentry ?? {}).find(([, copy]) => {
    const { dsn, enabled, tracesSampleRate, tracesSampler } =
      copy?.defaultCurrentScope?.getClient?.()?.getOptions?.() ?? {}
    return Boolean(dsn && enabled !== false && (tracesSampleRate || tracesSampler))
  })
  if (tracing === undefined) return undefined
  // Before version 11, Sentry registers a provider by default.
  return Number.parseInt(tracing[0], 10) < 11
    ? warningFor('Sentry', 'Remove `skipOpenTelemetrySetup` from Sentry.init()')
    : warningFor('Sentry', 'Add `enableOpenTelemetrySetup: true` to Sentry.init()')
}

function warningFor(tool: string, remedy: string): string {
  return `${tool} traces this process, but no OpenTelemetry provider is registered, so its traces show no transactions. ${remedy}, as in docs/guides/sentry-and-datadog.md.`
}
