/**
 * How the cost of a transaction grows with what there is of other things: one chart each.
 * `npm run bench -- growth --help`.
 */
import { writeFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { postgres } from '@verdict/postgres'
import { startInProcess } from '@verdict/testing'
import pg from 'pg'
import { type ServiceOptions, startService } from 'verdict'
import { z } from 'zod'
import { startPostgres } from '../../../../infra/servers/postgres.ts'
import { BenchGroup } from '../branches/bench-group.ts'
import { participantsNamed } from '../branches/voters.ts'
import { median } from '../common/median.ts'
import { fillJournal } from '../transfer/journal.ts'
import { measureBacklogs } from './backlog.ts'
import { backlogStores } from './backlog-stores.ts'
import { type Curve, chartOf } from './growth-chart.ts'

const usage = `npm run bench -- growth [--only transactions|outbox] [--svg FILE] [--rows 10000000] [--unsettled 200000]
  [--store postgres|mysql|mariadb|lmdb] [--backlog 100000] [--jobs 300] [--rounds 5]

Prints the median time of a transaction, one at a time, as other things grow: its branches (2 to 128), the transactions in doubt (none to
--unsettled), the rows in the journals of two PostgreSQL databases (none to --rows, which takes gigabytes of disk), and the values that it carries
(100 bytes to the largest). --svg draws a chart of each.

Then prints the rate of the outbox beside --backlog jobs that cannot run, as a ratio to the rate in an empty outbox: the median, lowest and highest
of --rounds rounds with --jobs jobs each. It measures all stores unless --store selects some, and exits with 1 if a median is not above 0.8.
`

const { values } = parseArgs({
  options: {
    svg: { type: 'string' },
    rows: { type: 'string', default: '10000000' },
    unsettled: { type: 'string', default: '200000' },
    only: { type: 'string' },
    store: { type: 'string', multiple: true, default: Object.keys(backlogStores) },
    backlog: { type: 'string', default: '100000' },
    jobs: { type: 'string', default: '300' },
    rounds: { type: 'string', default: '5' },
    help: { type: 'boolean', default: false },
  },
})

const names = ['one', 'other'] as const
const transactions = 200
const warmUp = 1_000

const count = z.coerce.number<string>().int().min(1)
const outbox = z
  .object({
    only: z.enum(['transactions', 'outbox']).optional(),
    store: z.array(z.enum(Object.keys(backlogStores))),
    backlog: count,
    jobs: count.min(2).max(10_000),
    rounds: count,
  })
  .safeParse(values)

if (values.help) process.stdout.write(usage)
else if (!outbox.success) {
  process.stderr.write(`${z.prettifyError(outbox.error)}\n\n${usage}`)
  process.exitCode = 2
} else {
  const { only, store: stores, ...sizes } = outbox.data
  if (only !== 'outbox') {
    const curves = [...(await againstGroup(Number(values.unsettled))), ...(await againstDatabases(Number(values.rows)))]
    if (values.svg !== undefined) writeFileSync(values.svg, chartOf(curves))
  }
  if (only !== 'transactions' && !(await measureBacklogs({ stores, ...sizes }))) process.exitCode = 1
}

/** A power of ten after the other, up to a largest number. */
function upTo(most: number, from: number): readonly number[] {
  const sizes = [0]
  for (let size = from; size < most; size *= 10) sizes.push(size)
  return [...sizes, most]
}

/** What only the leader does: one replica, with participants that vote at once. */
async function againstGroup(unsettled: number): Promise<readonly Curve[]> {
  await using group = new BenchGroup()
  await group.init()
  await group.lead()
  const all = participantsNamed('p', 128)
  await group.commit(all.slice(0, 2), warmUp, 1)
  await group.commit(all, 50, 1)
  const branches: Curve['points'][number][] = []
  for (const size of [2, 4, 8, 16, 32, 64, 128]) {
    const ms = median(await group.commit(all.slice(0, size), transactions, 1))
    branches.push(reportPoint('branches', size, ms))
  }
  const [well, sick] = [participantsNamed('well', 2), participantsNamed('sick', 1)]
  for (const silent of sick) group.voters.manners.set(silent, 'silent')
  const doubts: Curve['points'][number][] = []
  let left = 0
  for (const size of upTo(unsettled, 1_000)) {
    await group.commit([...sick, ...well.slice(0, 1)], size - left, 256)
    left = size
    doubts.push(reportPoint('in doubt', size, median(await group.commit(well, transactions, 1))))
  }
  return [
    { title: 'with its branches', along: 'branches', points: branches },
    { title: 'with the transactions in doubt', along: 'in doubt', points: doubts },
  ]
}

/** Measures services and their databases: two services in this process, each with a separate server. */
async function againstDatabases(rows: number): Promise<readonly Curve[]> {
  await using stack = new AsyncDisposableStack()
  const servers = [stack.use(await startPostgres()), stack.use(await startPostgres())]
  const verdict = stack.use(await startInProcess())
  for (const [index, name] of names.entries()) {
    const url = servers[index]?.url ?? ''
    await withClient(url, (client) => client.query('create table stored_values (id serial primary key, value text)'))
    stack.use(await startStore({ name, world: verdict.world }, url))
  }
  const client = stack.use(await startService({ name: 'bench', world: verdict.world }))
  const measure = async (value: string, count: number): Promise<number> => {
    const times: number[] = []
    for (let done = 0; done < count; done += 1) {
      const beganMs = performance.now()
      await client.submit(names.map((name) => client.call<StoreContract>(name).store(value)))
      times.push(performance.now() - beganMs)
    }
    return median(times)
  }
  await measure('value', warmUp)
  const sizes: Curve['points'][number][] = []
  for (const size of [100, 1_000, 10_000, 65_000]) {
    sizes.push(reportPoint('bytes of a value', size, await measure('x'.repeat(size), transactions)))
  }
  const journals: Curve['points'][number][] = []
  let filled = 0
  for (const size of upTo(rows, 10_000)) {
    await Promise.all(servers.map(({ url }) => withClient(url, (client) => fillJournal(client, filled, size))))
    filled = size
    journals.push(reportPoint('rows in the journals', size, await measure('value', transactions)))
  }
  return [
    { title: 'with the size of its values', along: 'bytes', points: sizes },
    { title: 'with the rows in the journals', along: 'rows', points: journals },
  ]
}

/** A service that stores a value, and returns it. */
function startStore(options: Pick<ServiceOptions, 'name' | 'world'>, connectionString: string) {
  return startService({
    ...options,
    database: postgres({ connectionString }),
    callers: ['bench'],
    operations: {
      store: {
        input: z.string(),
        async run(value, { sql }) {
          await sql.query('insert into stored_values (value) values ($1)', [value])
          return value
        },
      },
    },
  })
}

type StoreContract = Awaited<ReturnType<typeof startStore>>

function reportPoint(what: string, size: number, ms: number): Curve['points'][number] {
  console.log(`${size.toLocaleString('en-US').padStart(10)} ${what}: ${ms.toFixed(2)} ms`)
  return { size, ms }
}

async function withClient(url: string, work: (client: pg.Client) => Promise<unknown>): Promise<void> {
  const client = new pg.Client(url)
  await client.connect()
  try {
    await work(client)
  } finally {
    await client.end()
  }
}
