// The service of the shop that the variable SERVICE names. It handles signals itself, and stops its telemetry.
import { once } from 'node:events'
import { createLog, startTelemetry } from 'verdict/telemetry'
import manifest from '../../../../package.json' with { type: 'json' }

const name = process.env['SERVICE'] ?? ''
const log = createLog({ name, level: 'info' })
const telemetry = await startTelemetry({ service: name, version: manifest.version, log })
const { serve } = await import('./serve.ts') // only after the SDK has started
{
  await using _ = await serve(name, log)
  const signalled = once(process, 'SIGTERM')
  log.info('serving')
  await signalled
}
await telemetry.stop()
process.exit() // an export that hangs would keep the process alive
