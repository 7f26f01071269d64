// A service whose variables ask for telemetry. With the argument `start` it calls startTelemetry. It prints its log and
// its warnings.
const { defineParticipant } = require('verdict')
const { createLog, startTelemetry } = require('verdict/telemetry')
const { memoryResource, startInProcess } = require('verdict/testing')

process.env.OTEL_TRACES_EXPORTER = 'console'
process.on('warning', ({ code }) => code?.startsWith('VERDICT') && console.log(code))

async function main() {
  const destination = { write: (line) => console.log(JSON.parse(line).msg) }
  const log = createLog({ name: 'service', level: 'warn', destination })
  if (process.argv[2] === 'start') await startTelemetry({ service: 'service', version: '1', log })
  const operations = { add: (count, { table }) => table.add('count', count) }
  const bank = defineParticipant({ name: 'bank', resource: memoryResource({ count: 0 }), operations })
  const verdict = await startInProcess({ participants: { bank } })
  for (const count of [1, 2]) await verdict.client.transaction((tx) => tx.on('bank').add(count))
  await verdict.stop()
}

void main()
