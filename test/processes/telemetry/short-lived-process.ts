import { metrics, trace } from '@opentelemetry/api'
import { createLog, startTelemetry } from '@verdict/telemetry'

// A program that never stops its telemetry, which must still be exported: a service that a signal ends, or a script
// that has done its work.
const [, , kind] = process.argv
const log = createLog({ name: 'stock', level: 'info' })
await startTelemetry({ service: 'stock', version: '1.0.0', log })

if (kind === 'a service') {
  const { defineParticipant } = await import('@verdict/participant')
  const { memoryResource } = await import('@verdict/testing')
  await defineParticipant({ name: 'stock', resource: memoryResource() }).serve({ until: 'SIGTERM' })
}
trace.getTracer('stock').startSpan('last span').end()
metrics.getMeter('stock').createCounter('last.count').add(1)
log.info('last line')
if (kind === 'a service') process.kill(process.pid, 'SIGTERM')
