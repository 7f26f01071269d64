import { setTimeout } from 'node:timers/promises'
import { createNoopMeter, metrics } from '@opentelemetry/api'
import { defineParticipant } from '../src/index.ts'
import { MemoryStore } from './memory-store.ts'

// A service that receives SIGTERM while it starts. Its telemetry takes a second to send: the start could go on
// meanwhile.
const [, , moment] = process.argv
const { promise: isEnding, resolve } = Promise.withResolvers<void>()
const forceFlush = async (): Promise<void> => {
  resolve()
  await setTimeout(1_000)
}
metrics.setGlobalMeterProvider(Object.assign({ getMeter: createNoopMeter }, { forceFlush }))

const end = (): true => process.kill(process.pid, 'SIGTERM')
const migrations: Record<string, () => unknown> = {
  'it migrates': () => end() && new Promise(() => setInterval(() => undefined, 1_000)),
  'it ends its migration': () => end() && isEnding,
  'its migration fails': async () => {
    end()
    await isEnding
    throw new Error('The migration was cut off.')
  },
}
const payments = defineParticipant({ name: 'payments', resource: new MemoryStore().resource(), operations: {} })
const serving = payments.serve({ until: 'SIGTERM', migrate: migrations[moment ?? ''] ?? (() => undefined) })
if (moment === 'it waits for NATS') end()
await serving
process.exit(9) // a service would open its server here
