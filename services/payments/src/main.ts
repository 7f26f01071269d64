import { createLog, startTelemetry } from 'verdict/telemetry'
import manifest from '../package.json' with { type: 'json' }

// Telemetry first: the service is only imported once the SDK is there.
const log = createLog({ name: 'payments', level: process.env['LOG_LEVEL'] ?? 'info' })
await startTelemetry({ service: 'payments', version: manifest.version, log })
const { serve } = await import('./serve.ts')
await serve(log)
