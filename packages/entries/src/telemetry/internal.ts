export * from '@verdict/telemetry/internal'
