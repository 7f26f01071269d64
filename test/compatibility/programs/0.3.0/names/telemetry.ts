export type { Log, LogOptions, Telemetry, TelemetryOptions } from 'verdict/telemetry'
export { createLog, startTelemetry } from 'verdict/telemetry'
