import { isSpanContextValid, type Logger as LogRecords, logs, type SeverityNumber, trace } from '@opentelemetry/api'
import { type LoggerOptions, pino } from 'pino'

/** Writes one line: a message, or fields (an error among them) and a message. */
export interface LogMethod {
  (message: string, ...values: unknown[]): void
  (fields: unknown, message?: string, ...values: unknown[]): void
}

/** A service's logger, which is a pino logger. */
export interface Log {
  /** Lines below it are not written; it can be changed. */
  level: string
  readonly trace: LogMethod
  readonly debug: LogMethod
  readonly info: LogMethod
  readonly warn: LogMethod
  readonly error: LogMethod
  readonly fatal: LogMethod
  readonly silent: LogMethod
  /** A log whose lines carry these fields, too. */
  child(fields: Record<string, unknown>, options?: { readonly level?: string }): Log
  bindings(): Record<string, unknown>
  setBindings(fields: Record<string, unknown>): void
  isLevelEnabled(level: string): boolean
  /** Writes what is buffered. */
  flush(done?: (error?: Error) => void): void
}

/** Options of `createLog`. */
export interface LogOptions {
  /** The name of the service, included in every line. */
  readonly name: string
  /** The lowest level to write: `trace`, `debug`, `info`, `warn`, `error`, `fatal` or `silent`. */
  readonly level: string
  /**
   * Additional fields to include in every line.
   * @default process and host
   */
  readonly base?: Readonly<Record<string, string>>
  /**
   * The stream to write the lines to.
   * @default stdout
   */
  readonly destination?: { write(line: string): void }
}

/**
 * Creates a logger that writes one JSON object per line. Lines written while a span is active include `trace_id`,
 * `span_id` and `trace_flags`. If telemetry is enabled, log records are also sent to the telemetry backend.
 */
export function createLog({ name, level, base, destination = standardOutput() }: LogOptions): Log {
  const records = logs.getLogger(name) // a proxy, which finds an SDK that is started later
  const options: LoggerOptions = {
    name,
    level: levelOf(level),
    ...(base === undefined ? {} : { base }),
    mixin: activeSpan,
    hooks: {
      streamWrite(line) {
        if (records.enabled()) emit(records, line)
        return line
      },
    },
  }
  return pino(options, destination)
}

/** Writes to stdout. With the default `minLength` of 0, `flush` would call back before anything is written. */
function standardOutput(): NonNullable<LogOptions['destination']> {
  return pino.destination({ dest: 1, minLength: 1 })
}

/** Accepts a level as it is written in variables: `INFO`, or empty. */
function levelOf(setting: string): string {
  const level =
    setting
      .trim()
      .replace(/^(["'])(.*)\1$/, '$2')
      .toLowerCase() || 'info'
  const known = [...Object.keys(pino.levels.values), 'silent']
  if (known.includes(level)) return level
  throw new Error(`${JSON.stringify(setting)} is not a log level: expected one of ${known.join(', ')}.`)
}

/** Returns the active span in the field names of OpenTelemetry for logs in other formats than OTLP. */
function activeSpan(): object {
  const span = trace.getActiveSpan()?.spanContext()
  if (span === undefined || !isSpanContextValid(span)) return {}
  return {
    trace_id: span.traceId,
    span_id: span.spanId,
    trace_flags: span.traceFlags.toString(16).padStart(2, '0'),
  }
}

/** A line as pino writes it. */
interface Line {
  readonly level: number
  readonly time: number
  readonly msg?: string
  readonly err?: { readonly type?: string; readonly message?: string; readonly stack?: string }
  readonly [field: string]: unknown
}

/** Fields that are not attributes, because a log record, its resource or its context has a dedicated field for them. */
const knownFields = new Set('level time msg err name pid hostname trace_id span_id trace_flags'.split(' '))

/** Sends a line to the backend. It is parsed again, so that the backend has all values as the log has them. */
function emit(records: LogRecords, text: string): void {
  const line = JSON.parse(text) as Line
  const { level, time, msg = '', err } = line
  const fields = Object.entries(line).filter(([field]) => !knownFields.has(field))
  records.emit({
    timestamp: time,
    severityNumber: severityOf(level),
    severityText: pino.levels.labels[level] ?? String(level),
    body: msg,
    attributes: {
      ...Object.fromEntries(fields),
      ...(err === undefined
        ? {}
        : { 'exception.type': err.type, 'exception.message': err.message, 'exception.stacktrace': err.stack }),
    },
  })
}

/** Converts pino's levels 10 (trace), 20 … 60 (fatal) to OpenTelemetry's 1, 5 … 21. */
function severityOf(level: number): SeverityNumber {
  return Math.round((level / 10 - 1) * 4 + 1)
}
