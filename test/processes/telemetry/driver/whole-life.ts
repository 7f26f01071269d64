// A participant on PostgreSQL or MySQL that creates its tables, commits, aborts, makes a deferred call, records a
// schedule and stops. Prints one span a line.
import { startNodeSdk } from '@opentelemetry/sdk-node'
import { InMemorySpanExporter, SimpleSpanProcessor } from '@opentelemetry/sdk-trace'

const exporter = new InMemorySpanExporter()
startNodeSdk({
  resourceDetectors: [],
  spanProcessors: [new SimpleSpanProcessor({ exporter })],
  metricReaders: [],
  logRecordProcessors: [],
})
const { defineParticipant } = await import('@verdict/participant')
const { startInProcess } = await import('@verdict/testing')

interface Client {
  query(text: string): Promise<unknown>
  release(): void
}

const url = process.argv[2] ?? ''
const setUp = "set time zone 'UTC'"

async function joinPostgres() {
  const { postgres } = await import('@verdict/postgres')
  const pool = new (await import('pg')).Pool({ connectionString: url })
  pool.on('connect', (client) => void client.query(setUp))
  return { pool, resource: postgres(pool), checkOut: (): Promise<Client> => pool.connect() }
}

async function joinMysql() {
  const { mysql } = await import('@verdict/mysql')
  const pool = (await import('mysql2/promise')).createPool({ uri: url })
  pool.pool.on('connection', (client) => void client.query("set time_zone = '+00:00'"))
  return {
    pool,
    resource: mysql(pool, { allowRepeatableRead: true }),
    checkOut: (): Promise<Client> => pool.getConnection(),
  }
}

const joined = await (url.startsWith('mysql') ? joinMysql() : joinPostgres())
const resource: import('@verdict/participant').Resource<object> = joined.resource
const pool: Pick<Client, 'query'> = joined.pool
const reminded = Promise.withResolvers<void>()

const payments = defineParticipant({
  name: 'payments',
  resource,
  operations: {
    async charge() {
      const client = await joined.checkOut()
      for (const text of ['begin', 'update account set cents = cents - 1', 'commit']) await client.query(text)
      client.release()
      await pool.query('select 1')
    },
    async remind(_address: string) {
      await pool.query('select 2')
      reminded.resolve()
    },
    tidy() {},
  },
  schedules: { tidy: '0 3 1 1 *' },
})

const verdict = await startInProcess({ participants: { payments } })
const { client } = verdict
const order: Parameters<typeof client.transaction>[0] = async (tx) => {
  await tx.on('payments').charge()
  tx.after('payments').remind('private@example.com')
}
await client.transaction(order)
await client.transaction(order, { id: client.newId() }) // a kept id makes it a two-phase commit
const aborted = client.transaction(async (tx) => {
  await tx.on('payments').charge()
  throw new Error('declined')
})
await aborted.catch(() => undefined)
await reminded.promise
await verdict.idle()
await resource.examine?.()
await verdict.stop()
await joined.pool.end()

for (const span of exporter.getFinishedSpans()) {
  const { name, attributes, parentSpanContext, instrumentationScope } = span
  const ids = { id: span.spanContext().spanId, parent: parentSpanContext?.spanId }
  process.stdout.write(`${JSON.stringify({ ...ids, name, attributes, scope: instrumentationScope.name })}\n`)
}
