import { createLog, startTelemetry } from 'verdict/telemetry'
import manifest from '../package.json' with { type: 'json' }

// Telemetry first: the service is only imported once the SDK is there.
const log = createLog({ name: 'orders', level: process.env['LOG_LEVEL'] ?? 'info' })
await startTelemetry({ service: 'orders', version: manifest.version, log })
const { serve } = await import('./serve.ts')
await serve(log)
