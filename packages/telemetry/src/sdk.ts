import { context, createContextKey, type DiagLogger, DiagLogLevel, ROOT_CONTEXT } from '@opentelemetry/api'
import { detectorsOf, type Environment, envValue, isExported, type TelemetryOptions } from './environment.ts'
import type { Log } from './log.ts'
import type { SdkPackages } from './sdk-packages.ts'

/**
 * Interval at which the event loop's delay is measured. The instrumentation's default of 10 ms costs an idle process
 * half a per cent of a core, five times as much as this. Node includes the interval in the delay, so a loop that is
 * never late shows this value.
 */
const eventLoopPrecisionMs = 50

export type Sdk = ReturnType<SdkPackages['startNodeSdk']>

/**
 * Starts the SDK for the exported signals, with the metrics of the event loop and the heap. Returns undefined if that
 * fails.
 */
export function startSdk(
  { diag, resources, startNodeSdk, RuntimeNodeInstrumentation }: SdkPackages,
  environment: Environment,
  { service, version, log, attributes }: TelemetryOptions,
): Sdk | undefined {
  const sdk = startNodeSdk({
    // Below the environment's values, which `resourceAttributes` would override.
    baseResource: resources
      .defaultResource()
      .merge(resources.resourceFromAttributes({ ...attributes, 'service.name': service, 'service.version': version })),
    resourceDetectors: detectorsOf(environment).map((name) => resources[`${name}Detector` as const]),
    ...(isExported(environment, 'TRACES') ? {} : { spanProcessors: [] }),
    ...(isExported(environment, 'METRICS') ? {} : { metricReaders: [] }),
    ...(isExported(environment, 'LOGS') ? {} : { logRecordProcessors: [] }),
    instrumentations: isExported(environment, 'METRICS')
      ? [new RuntimeNodeInstrumentation({ monitoringPrecision: eventLoopPrecisionMs })]
      : [],
    logLevel: 'error', // until the next line the SDK writes to stderr, whatever logger is set
  })
  diag.setLogger(diagnosticsTo(log), { logLevel: diagnosticLevel(environment), suppressOverrideMessage: true })
  return keepsContext() ? sdk : undefined
}

function diagnosticLevel(environment: Environment): DiagLogLevel {
  const level = (envValue(environment, 'OTEL_LOG_LEVEL') ?? 'warn').toUpperCase()
  return DiagLogLevel[level as keyof typeof DiagLogLevel]
}

/** Whether the SDK works. If it cannot start, it writes that to stderr, and returns an object that does nothing. */
function keepsContext(): boolean {
  const probe = ROOT_CONTEXT.setValue(createContextKey('probe'), true)
  return context.with(probe, () => context.active() === probe)
}

/** Most messages that are counted separately. All others are counted together. */
const maxMessages = 100

/**
 * Writes the SDK's messages to the service's log. A repeated one is written the 1st, 2nd, 4th, 8th … time, so that a
 * collector which is down for a day does not fill the disk.
 */
export function diagnosticsTo(log: Log): DiagLogger {
  const counts = new Map<string, number>()
  const warn = (logged: unknown, ...details: unknown[]): void => {
    const text = [logged, ...details].map(textOf).join(' ')
    const key = counts.has(text) || counts.size < maxMessages ? text : ''
    const count = (counts.get(key) ?? 0) + 1
    counts.set(key, count)
    if (Number.isInteger(Math.log2(count))) log.warn({ count }, `OpenTelemetry: ${text}`)
  }
  const debug = (...logged: unknown[]): void => log.debug(`OpenTelemetry: ${logged.map(textOf).join(' ')}`)
  return { error: warn, warn, info: debug, debug, verbose: debug }
}

/** The SDK passes an error as it is, or as a JSON object of its texts. */
function textOf(logged: unknown): string {
  if (logged instanceof Error) return logged.message
  if (typeof logged !== 'string') return JSON.stringify(logged) ?? String(logged)
  try {
    const { message } = JSON.parse(logged) as { readonly message?: unknown }
    return typeof message === 'string' && message !== '' ? message : logged
  } catch {
    return logged
  }
}
