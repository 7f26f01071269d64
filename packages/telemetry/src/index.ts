export type { TelemetryOptions } from './environment.ts'
export { createLog, type Log, type LogOptions } from './log.ts'
export { startTelemetry } from './start.ts'
export type { Telemetry } from './telemetry.ts'
