// A small service for the tests: it writes one line of log in a span, records one measurement, and stops.
import { once } from 'node:events'
import { metrics, trace } from '@opentelemetry/api'
import { createLog, startTelemetry } from '../src/index.ts'

const log = createLog({ name: 'small', level: 'info' })
const telemetry = await startTelemetry({
  service: 'small',
  version: '9.8.7',
  log,
  attributes: { 'small.location': 'here' },
})
metrics.getMeter('small').createCounter('small.orders').add(1)
trace.getTracer('small').startActiveSpan('order', (span) => {
  log.warn({ location: { row: 3 }, err: new TypeError('no tea') }, 'refused')
  span.end()
})
log.info('serving')
await once(process.stdin.resume(), 'end')
const began = performance.now()
await telemetry.stop()
log.info({ stopMs: performance.now() - began }, 'stopped')
process.exit()
