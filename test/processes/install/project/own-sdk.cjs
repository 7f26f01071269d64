// A service with its own OpenTelemetry SDK, of any version. It prints what the SDK has exported of one transaction.
const { createRequire } = require('node:module')
const { connect, defineParticipant } = require('verdict') // loaded before the SDK is registered
const { memoryResource, startInProcess } = require('verdict/testing')

// The SDK's copies, which are not always Verdict's.
const ofSdk = createRequire(require.resolve('@opentelemetry/sdk-node'))
const { NodeSDK } = ofSdk('@opentelemetry/sdk-node')
const { PeriodicExportingMetricReader } = ofSdk('@opentelemetry/sdk-metrics')
const { trace } = ofSdk('@opentelemetry/api')

const exporterTo = (list) => ({
  export(data, done) {
    list.push(data)
    done({ code: 0 })
  },
  forceFlush: async () => {},
  shutdown: async () => {},
})
const [batches, collections, warnings] = [[], [], []]
process.on('warning', ({ code }) => code?.startsWith('VERDICT') && warnings.push(code))
process.env.OTEL_LOGS_EXPORTER = 'none'
const metricReader = new PeriodicExportingMetricReader({ exporter: exporterTo(collections) })
const traceExporter = exporterTo(batches)
const sdk = new NodeSDK({ autoDetectResources: false, traceExporter, metricReader, metricReaders: [metricReader] })
const tracer = trace.getTracer('service')

async function main() {
  const isLate = process.argv[2] === 'late'
  if (!isLate) sdk.start()
  const operations = {
    add: (count, { table }) => {
      tracer.startSpan('in the operation').end()
      return table.add('count', count)
    },
  }
  const [left, right] = ['left', 'right'].map((name) =>
    defineParticipant({ name, resource: memoryResource({ count: 0 }), operations }),
  )
  const verdict = await startInProcess({ participants: { left, right } })
  const client = await connect({ world: verdict.world, owner: 'service' })
  if (isLate) sdk.start()
  const traceId = await tracer.startActiveSpan('request', async (span) => {
    await client.transaction((tx) => Promise.all([tx.on('left').add(1), tx.on('right').add(1)]))
    span.end()
    return span.spanContext().traceId
  })
  await client.close()
  await verdict.stop()
  await metricReader.forceFlush() // older SDKs do not collect when they shut down
  await sdk.shutdown()
  const spans = batches.flat().filter((span) => span.spanContext().traceId === traceId)
  const scopes = collections.flatMap(({ scopeMetrics }) => scopeMetrics.map(({ scope }) => scope.name))
  console.log(JSON.stringify({ spans: spans.map(({ name }) => name), scopes, warnings }))
}

void main()
