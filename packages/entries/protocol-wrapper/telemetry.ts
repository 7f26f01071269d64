export * from '../src/protocol/telemetry.ts'
