import { afterEach, expect, test, vi } from 'vitest'
import { missingProviderWarning } from '../src/vendor-tracers.ts'

// test/processes/recipes/sentry-and-datadog.slow.test.ts checks the warning with the real tools.

const dsn = 'http://key@127.0.0.1/1'
const sentryWith = (options: object, version = '11.0.0') => ({
  version,
  [version]: { defaultCurrentScope: { getClient: () => ({ getOptions: () => options }) } },
})

afterEach(() => vi.unstubAllGlobals())

test.each([
  ['Datadog', '_ddtrace', { _tracingInitialized: true }, 'new tracer.TracerProvider().register()'],
  ['Sentry with a rate', '__SENTRY__', sentryWith({ dsn, tracesSampleRate: 0.1 }), 'enableOpenTelemetrySetup'],
  ['Sentry with a sampler', '__SENTRY__', sentryWith({ dsn, tracesSampler: () => 1 }), 'enableOpenTelemetrySetup'],
  ['Sentry 10', '__SENTRY__', sentryWith({ dsn, tracesSampleRate: 1 }, '10.9.0'), 'Remove `skipOpenTelemetrySetup`'],
])('the warning for %s has the line to add', (_, name, value, line) => {
  vi.stubGlobal(name, value)
  expect(missingProviderWarning()).toContain(line)
})

test.each([
  ['Datadog is only imported', '_ddtrace', { _tracingInitialized: false }],
  ['Sentry only reports errors', '__SENTRY__', sentryWith({ dsn })],
  ['Sentry has no DSN', '__SENTRY__', sentryWith({ tracesSampleRate: 1 })],
  ['Sentry is disabled', '__SENTRY__', sentryWith({ dsn, tracesSampleRate: 1, enabled: false })],
  ['Sentry has other members', '__SENTRY__', { hub: null, '99.0.0': { defaultCurrentScope: {} } }],
])('there is no warning if %s', (_, name, value) => {
  vi.stubGlobal(name, value)
  expect(missingProviderWarning()).toBeUndefined()
})
