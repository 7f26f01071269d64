// A service that sends telemetry as its environment says, and has one transaction and one lock.

import { createLog, startTelemetry, type Telemetry, type TelemetryOptions } from 'verdict/telemetry'

const log = createLog({ name: 'shop', level: 'warn', destination: { write: (line) => process.stderr.write(line) } })
const options: TelemetryOptions = { service: 'shop', version: '1.2.3', attributes: { shop: 'north' }, log }
const telemetry: Telemetry = await startTelemetry(options)
const { startInProcess } = await import('verdict/testing')
const { definePayments } = await import('./shop.ts')
const verdict = await startInProcess({ participants: { payments: definePayments() } })
const lease = await verdict.client.lock('sale')
await lease.transaction((tx) => tx.on('payments').add({ account: 'anna', cents: 1 }))
await lease.release()
await verdict.stop()
await telemetry.stop()
console.log('sent')
process.exit()
