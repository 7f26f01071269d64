import { readFileSync } from 'node:fs'
import type { Log } from './log.ts'

/** Options of `startTelemetry`. */
export interface TelemetryOptions {
  /** The name of the service. It is used as `service.name` unless the environment sets another. */
  readonly service: string
  /** The version of the service, used as `service.version`. */
  readonly version: string
  /**
   * Additional attributes that identify this process. They are attached to all telemetry that it sends.
   * @default none
   */
  readonly attributes?: Readonly<Record<string, string>>
  /** The logger for invalid settings and SDK errors. */
  readonly log: Log
}

export type Environment = Readonly<Record<string, string | undefined>>

const signals = ['TRACES', 'METRICS', 'LOGS'] as const

export type Signal = (typeof signals)[number]

/** An invalid value of the environment. */
export interface BadValue {
  readonly variable: string
  readonly found: string
  readonly expected: string
}

/**
 * Returns the value of a variable without the white space and quotes that files of variables leave around it. An empty
 * value counts as not set, as in the specification.
 */
export function envValue(environment: Environment, variable: string): string | undefined {
  const value = environment[variable]?.trim()
  return (/^(["'])(.*)\1$/s.exec(value ?? '')?.[2]?.trim() ?? value) || undefined
}

/** Returns the `OTEL_*` variables in the form that the SDK needs: names in lower case, without unknown ones. */
export function normalisedEnv(environment: Environment): Record<string, string> {
  return Object.fromEntries(
    Object.keys(environment)
      .filter((variable) => variable.startsWith('OTEL_'))
      .map((variable) => {
        const value = envValue(environment, variable) ?? ''
        return [variable, rules[variable]?.normalise?.(value) ?? value]
      }),
  )
}

/** Returns the unknown names of lists that also have known ones. Only the known ones are used. */
export function unknownNames(environment: Environment): BadValue[] {
  return Object.entries(rules).flatMap(([variable, { expected, known }]) => {
    const names = listOf(envValue(environment, variable) ?? '')
    const unknown = known === undefined ? [] : names.filter((name) => !known.includes(name))
    return unknown.length === 0 || unknown.length === names.length
      ? []
      : [{ variable, found: unknown.join(', '), expected }]
  })
}

/**
 * Whether a signal is exported. Telemetry is off unless an exporter or the endpoint of a collector is set. The SDK
 * alone would send everything to a collector on this machine, and report errors when there is none.
 */
export function isExported(environment: Environment, signal: Signal): boolean {
  const exporters = envValue(environment, `OTEL_${signal}_EXPORTER`)
  if (exporters !== undefined) return !listOf(exporters).includes('none')
  const endpoints = ['OTEL_EXPORTER_OTLP_ENDPOINT', `OTEL_EXPORTER_OTLP_${signal}_ENDPOINT`]
  return endpoints.some((variable) => envValue(environment, variable) !== undefined)
}

/** Whether the variables enable the export of any signal. */
export function isConfigured(environment: Environment): boolean {
  return !isDisabled(environment) && signals.some((signal) => isExported(environment, signal))
}

/** Whether `OTEL_SDK_DISABLED` switches all telemetry off. */
export function isDisabled(environment: Environment): boolean {
  return envValue(environment, 'OTEL_SDK_DISABLED')?.toLowerCase() === 'true'
}

type Detector = 'host' | 'os' | 'process' | 'serviceInstanceId' | 'serviceNameEnv'

/** The SDK's detectors for each standard name in `OTEL_NODE_RESOURCE_DETECTORS`, including those of older SDKs. */
const detectors: Readonly<Record<string, readonly Detector[]>> = {
  service: ['serviceInstanceId', 'serviceNameEnv'],
  serviceinstance: ['serviceInstanceId'],
  env: ['serviceNameEnv'], // the SDK always reads OTEL_RESOURCE_ATTRIBUTES
  host: ['host', 'os'],
  os: ['os'],
  process: ['process'],
  all: ['host', 'os', 'process', 'serviceInstanceId', 'serviceNameEnv'],
  none: [],
  // These detectors are not part of the SDK. The variable may name them for other programs.
  container: [],
  alibaba: [],
  aws: [],
  azure: [],
  gcp: [],
}

/** Returns the detectors to run. The SDK's own default would send the command line, the owner and paths. */
export function detectorsOf(environment: Environment): Detector[] {
  const names = listOf(envValue(environment, 'OTEL_NODE_RESOURCE_DETECTORS') ?? 'service')
  return names.includes('none') ? [] : names.flatMap((name) => detectors[name] ?? [])
}

/** The valid values of a variable. */
interface Rule {
  readonly expected: string
  readonly isValid: (value: string) => boolean
  /** Converts the value to the form that the SDK needs. */
  readonly normalise?: (value: string) => string
  /** The names that a list may have. */
  readonly known?: readonly string[]
  /**
   * The values that a log may contain, if a value can contain a password, a token or a key in some form. Undefined if
   * it cannot.
   */
  readonly safeToLog?: RegExp
}

/** Returns the values that the SDK would ignore or replace by a default, with a message on its own console only. */
export function badValues(environment: Environment): BadValue[] {
  return Object.entries(rules).flatMap(([variable, { expected, isValid, safeToLog = /^/ }]) => {
    const value = envValue(environment, variable)
    if (value === undefined || isValid(value)) return []
    return [{ variable, found: safeToLog.test(value) ? value : '(a value that is not shown)', expected }]
  })
}

const nothing = /(?!)/

const flag: Rule = {
  expected: 'true or false',
  isValid: (value) => ['true', 'false'].includes(value.trim().toLowerCase()),
}
const milliseconds: Rule = { expected: 'a number of milliseconds above 0', isValid: (value) => Number(value) > 0 }
const amount: Rule = { expected: 'a whole number above 0', isValid: (value) => isWhole(value, 1) }
const limit: Rule = { expected: 'a whole number, 0 or more', isValid: (value) => isWhole(value, 0) }
const url: Rule = {
  expected: 'a URL that starts with http:// or https://',
  isValid: isUrl,
  // A word, or a host with a port or a scheme: no login, also in base64.
  safeToLog: /^([a-z.-]+|(?=.*:)([a-z]+:\/\/)?[\w.-]*(:\d+)?(\/[\w./-]*)?)$/i,
}
const file: Rule = {
  expected: 'the path of a PEM file that can be read, saved as UTF-8 without a byte-order mark',
  isValid: isPem,
  safeToLog: nothing,
}
const pairs: Rule = { expected: 'key=value pairs, percent-encoded, with commas between them', isValid: arePairs }
const headers: Rule = { ...pairs, safeToLog: nothing }
const protocol = oneOf('http/protobuf', 'http/json', 'grpc')
const compression = oneOf('gzip', 'none')

/** Settings of the exporter, for all signals together and for each one. */
const otlp: Readonly<Record<string, Rule>> = {
  ENDPOINT: url,
  PROTOCOL: protocol,
  HEADERS: headers,
  TIMEOUT: milliseconds,
  COMPRESSION: compression,
  INSECURE: flag,
  CERTIFICATE: file,
  CLIENT_CERTIFICATE: file,
  CLIENT_KEY: file,
}

const batch: Readonly<Record<string, Rule>> = {
  SCHEDULE_DELAY: milliseconds,
  EXPORT_TIMEOUT: milliseconds,
  MAX_QUEUE_SIZE: amount,
  MAX_EXPORT_BATCH_SIZE: amount,
}

const limits = [
  'ATTRIBUTE_COUNT',
  'ATTRIBUTE_VALUE_LENGTH',
  'SPAN_ATTRIBUTE_COUNT',
  'SPAN_ATTRIBUTE_VALUE_LENGTH',
  'SPAN_EVENT_COUNT',
  'SPAN_LINK_COUNT',
  'EVENT_ATTRIBUTE_COUNT',
  'LINK_ATTRIBUTE_COUNT',
  'LOGRECORD_ATTRIBUTE_COUNT',
  'LOGRECORD_ATTRIBUTE_VALUE_LENGTH',
]

/** https://opentelemetry.io/docs/specs/otel/configuration/sdk-environment-variables/, as far as the SDK reads it. */
const rules: Readonly<Record<string, Rule>> = {
  OTEL_SDK_DISABLED: flag,
  OTEL_CONFIG_FILE: {
    expected: 'not to be set: the OTEL_* variables are the whole configuration',
    isValid: () => false,
  },
  OTEL_LOG_LEVEL: {
    expected: 'one of none, error, warn, info, debug, verbose, all',
    isValid: (value) => /^(none|error|warn|info|debug|verbose|all)$/i.test(value),
  },
  OTEL_RESOURCE_ATTRIBUTES: pairs,
  OTEL_NODE_RESOURCE_DETECTORS: listFrom(...Object.keys(detectors)),
  OTEL_PROPAGATORS: listFrom('tracecontext', 'baggage', 'b3', 'b3multi', 'none'),
  OTEL_TRACES_SAMPLER: oneOf(
    'always_on',
    'always_off',
    'traceidratio',
    'parentbased_always_on',
    'parentbased_always_off',
    'parentbased_traceidratio',
  ),
  OTEL_TRACES_SAMPLER_ARG: {
    expected: 'a number from 0 to 1',
    isValid: (value) => Number(value) >= 0 && Number(value) <= 1,
  },
  OTEL_TRACES_EXPORTER: listFrom('otlp', 'console', 'none'),
  OTEL_METRICS_EXPORTER: listFrom('otlp', 'prometheus', 'console', 'none'),
  OTEL_LOGS_EXPORTER: listFrom('otlp', 'console', 'none'),
  OTEL_METRIC_EXPORT_INTERVAL: milliseconds,
  OTEL_METRIC_EXPORT_TIMEOUT: milliseconds,
  OTEL_EXPORTER_OTLP_METRICS_TEMPORALITY_PREFERENCE: oneOf('cumulative', 'delta', 'lowmemory'),
  OTEL_EXPORTER_PROMETHEUS_PORT: {
    expected: 'a port from 1 to 65535',
    isValid: (value) => isWhole(value, 1) && Number(value) <= 65_535,
  },
  ...prefixed('OTEL_EXPORTER_OTLP_', otlp),
  ...Object.assign({}, ...signals.map((signal) => prefixed(`OTEL_EXPORTER_OTLP_${signal}_`, otlp))),
  ...prefixed('OTEL_BSP_', batch),
  ...prefixed('OTEL_BLRP_', batch),
  ...Object.fromEntries(limits.map((name) => [`OTEL_${name}_LIMIT`, limit])),
}

function prefixed(prefix: string, of: Readonly<Record<string, Rule>>): Record<string, Rule> {
  return Object.fromEntries(Object.entries(of).map(([name, rule]) => [prefix + name, rule]))
}

function oneOf(...known: readonly string[]): Rule {
  const normalise = (value: string): string => value.toLowerCase()
  return { expected: `one of ${known.join(', ')}`, isValid: (value) => known.includes(normalise(value)), normalise }
}

function listFrom(...known: readonly string[]): Rule {
  return {
    expected: `one or more of ${known.join(', ')}, with commas between them`,
    isValid: (value) => listOf(value).some((name) => known.includes(name)),
    normalise: (value) =>
      listOf(value)
        .filter((name) => known.includes(name))
        .join(','),
    known,
  }
}

function listOf(value: string): string[] {
  return value
    .split(',')
    .map((name) => name.trim().toLowerCase())
    .filter((name) => name !== '')
}

function isWhole(value: string, least: number): boolean {
  return Number.isSafeInteger(Number(value)) && Number(value) >= least
}

function isUrl(value: string): boolean {
  return /^https?:\/\//i.test(value) && URL.canParse(value)
}

const byteOrderMark = '\xEF\xBB\xBF' // as bytes

/** The SDK passes the file unchanged to TLS, which looks for a line that begins so. */
function isPem(path: string): boolean {
  try {
    const text = readFileSync(path, 'latin1')
    return /^-----BEGIN /m.test(text) && !text.startsWith(byteOrderMark)
  } catch {
    return false
  }
}

function arePairs(value: string): boolean {
  try {
    decodeURIComponent(value)
  } catch {
    return false
  }
  return listOf(value).every((pair) => /^[^=]+=/.test(pair))
}
