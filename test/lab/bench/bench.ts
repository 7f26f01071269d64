/**
 * The transfer: one debit and one credit at two services, each with its own database server, as one transaction. Beside it, in the
 * same run and in turns, the baseline (`floor` in the output): the same two prepared transactions driven by hand, with no log; and, where one is
 * named, an older checkout. `npm run bench -- --help`.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { startConfiguredNats } from '../../../infra/servers/configured-nats.ts'
import { startNats } from '../../../infra/servers/nats.ts'
import { makeCertificates } from '../../../infra/servers/nats-keys.ts'
import { mysqlOrMariaDb } from '../chaos/database.ts'
import { accounts, banks, openingCents } from './bank.ts'
import { type BankStore, postgresStore } from './bank-store.ts'
import { reportRatios } from './checkout.ts'
import { measureContention } from './contention.ts'
import type { Round } from './generator-process.ts'
import { walOfBranch } from './journal.ts'
import { watchProcesses } from './machine.ts'
import { median, mediansOf } from './median.ts'
import { mysqlStore } from './mysql-bank.ts'
import { measureOpposite, oppositeHeadings, oppositeLoads } from './opposite.ts'
import { measureSnapshots } from './snapshots.ts'
import { sumUp } from './summary.ts'
import { type Figures, System, warmUpTransfers } from './system.ts'

const usage = `npm run bench -- [--json] [--in-flight 1,8,32] [--seconds 5] [--rounds 3] [--warm-up ${warmUpTransfers}] [--before FOLDER] [--mysql | --mariadb] [--saga] [--tls] [--reads] [--calls] [--load-only] [--contended 5,10 | --opposite | --snapshots]

verdict is measured up to the decision (wait: 'decided'), and visible with the client's default, until plain reads see the transfer.
Prints for each number of transfers in flight: rate, its ratio to the floor's, median and 99th percentile, milliseconds of CPU for a transfer
(all processes, and the client's, the two services', the replicas', PostgreSQL's and NATS' by themselves), and context switches of the machine for
each, as medians over the rounds. Beside it a flush probe and the CPU that other processes took meanwhile.
Then how Verdict stands to its floor in a few lines, with what its group takes at rest, and what a branch writes into PostgreSQL's log while the
journal is large. --load-only leaves these two out.
Each system lets so many transfers through before anything is measured (--warm-up): cold code costs up to twice as much.
--before also measures a checkout of an older state of this repository, with its packages installed, and prints the ratios of rates and of
CPU to it: medians over the rounds, with the least and the greatest, each of two turns that follow each other.
--mysql and --mariadb measure the transfer and its floor on these servers instead of PostgreSQL.
--saga also measures what is used without an atomic commit: a saga that requests a step of each service, on a library that keeps its state in PostgreSQL.
It prints the ratios of rates and of CPU to the saga's.
--tls also measures Verdict on a NATS server with TLS, and prints the ratios of rates and of CPU to Verdict without it.
--reads also measures transactions that read at one service and write at the other: read-write, which the writer decides alone, and logged, where
the log decides the same ones; and prints the ratios of rates and of CPU between the two. With --before it also compares read-write with the older checkout.
--calls also measures transactions that write at one service: one-phase, and deferring, which also defer a call of that service. It prints the ratios of
rates and of CPU between the two, what it costs to keep a call until the next day, and the median time from a commit to the end of a call,
there and at the other service.
--contended measures only transfers in both directions between so few accounts per bank, with 16 in flight by default. They deadlock and are retried. It
prints their rate as a share of the same transfers in an order that cannot deadlock, their 99th percentile and the number that failed.
--opposite measures only transfers that share no account, from more customers than the banks have slots. It prints the rate in both directions as a share of
the rate in one direction.
--snapshots measures only transfers without snapshots and with one snapshot per second, with 32 in flight by default. It prints the ratio of their rates,
their latencies, how long commits were held, and the attempts per snapshot. It exits with 1 if a sum is wrong, a snapshot fails or the ratio is below 0.9.
--json prints one JSON object a line instead.
`

const { values } = parseArgs({
  options: {
    json: { type: 'boolean', default: false },
    'in-flight': { type: 'string' },
    contended: { type: 'string' },
    opposite: { type: 'boolean', default: false },
    snapshots: { type: 'boolean', default: false },
    seconds: { type: 'string', default: '5' },
    rounds: { type: 'string', default: '3' },
    'warm-up': { type: 'string', default: String(warmUpTransfers) },
    before: { type: 'string' },
    mysql: { type: 'boolean', default: false },
    mariadb: { type: 'boolean', default: false },
    saga: { type: 'boolean', default: false },
    tls: { type: 'boolean', default: false },
    reads: { type: 'boolean', default: false },
    calls: { type: 'boolean', default: false },
    'load-only': { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})
const printed = [
  'perSecond',
  'p50Ms',
  'p99Ms',
  'cpuSecondsPer1000',
  'clientMs',
  'banksMs',
  'replicasMs',
  'postgresMs',
  'natsMs',
  'switches',
  'flushProbeUs',
  'foreignCpu',
] as const
const headings =
  'in flight  system      per second  of floor   p50 ms   p99 ms  CPU ms  client  banks  replicas  PostgreSQL  NATS  switches  flush µs  foreign CPU'
/** Rows that measure the system `verdict` with other transactions, or with the client's default `wait`. */
const loads = {
  visible: { wait: 'visible' },
  'read-write': { wait: 'visible', work: 'read-write' },
  'old reads': { wait: 'visible', work: 'read-write' }, // measured on the older checkout
  logged: { wait: 'visible', work: 'logged' },
  'one-phase': { work: 'one-phase' },
  deferring: { work: 'deferring' },
} as const satisfies Readonly<Record<string, Pick<Round, 'wait' | 'work'>>>
/** A group has nothing to do for so long before it is watched, and is watched for so long. */
const [restAfterSeconds, restSeconds] = [15, 15]
const store = values.help ? postgresStore : storeOf(values)

if (values.help) process.stdout.write(usage)
else if (values.opposite) await benchOpposite(Number(values.seconds) * 1_000, Number(values.rounds))
else {
  const [run, levels] = values.snapshots
    ? [benchSnapshots, '32']
    : values.contended === undefined
      ? [bench, '1,8,32']
      : [benchContention, '16']
  await run(numbersIn(values['in-flight'] ?? levels), Number(values.seconds) * 1_000, Number(values.rounds))
}

type Name = 'floor' | 'before' | 'saga' | 'verdict' | 'tls'
type Load = keyof typeof loads
type Row = Name | Load

async function bench(levels: readonly number[], measureMs: number, rounds: number): Promise<void> {
  if (values.before !== undefined && process.env['NATS_URL']) {
    throw new Error('--before needs a NATS server for each checkout: run it without NATS_URL.')
  }
  const folder = mkdtempSync(join(tmpdir(), 'verdict-bench-'))
  const systems = new Map<Name, System>()
  // Each system has a separate NATS server, because groups and services with the same names would receive each other's messages.
  await using servers = new AsyncDisposableStack()
  const start = async (name: Exclude<Name, 'tls'>, checkout?: string): Promise<void> => {
    const nats = servers.use(await startNats())
    const options = checkout === undefined ? { store } : { store, checkout: resolve(checkout) }
    systems.set(name, await System.start(name === 'before' ? 'verdict' : name, nats, folder, options))
  }
  try {
    await start('floor')
    if (values.before !== undefined) await start('before', values.before)
    if (values.saga) await start('saga')
    await start('verdict')
    if (values.tls) {
      const { ca, server } = makeCertificates(folder, 'IP:127.0.0.1')
      const { port, pid } = servers.use(
        await startConfiguredNats(`tls { cert_file: "${server.cert}", key_file: "${server.key}" }`),
      )
      const options = { store, environment: { VERDICT_NATS_TLS_CA: ca } }
      systems.set('tls', await System.start('verdict', { url: `tls://127.0.0.1:${port}`, pid }, folder, options))
    }
    for (const system of systems.values()) await system.warmUp(Number(values['warm-up']))
    if (!values.json) console.log(headings.replace('PostgreSQL', store.kind.padStart('PostgreSQL'.length)))
    const ours = systems.get('verdict')
    if (ours === undefined) throw new Error('unreachable: it was started')
    const requested = [
      ...(values.reads ? (['read-write', 'logged'] as const) : []),
      ...(values.calls ? (['one-phase', 'deferring'] as const) : []),
    ]
    for (const work of requested) await ours.warmUp(Number(values['warm-up']), { work })
    const chosen: readonly Load[] = ['visible', ...requested]
    const rows: (readonly [Row, System])[] = [...systems, ...chosen.map((load) => [load, ours] as const)]
    const older = values.reads ? systems.get('before') : undefined
    if (older !== undefined) {
      await older.warmUp(Number(values['warm-up']), { work: 'read-write' })
      rows.splice(
        rows.findIndex(([name]) => name === 'read-write'),
        0,
        ['old reads', older],
      )
    }
    const medians = new Map<Row, Map<number, Figures>>(rows.map(([name]) => [name, new Map()]))
    for (const inFlight of levels) {
      const measured = new Map<Row, Figures[]>(rows.map(([name]) => [name, []]))
      // Turn by turn, so that what the machine does meanwhile strikes all.
      for (let round = 0; round < rounds; round += 1) {
        for (const [name, system] of rows) {
          const load = name in loads ? loads[name as Load] : {}
          measured.get(name)?.push(await system.measure(inFlight, measureMs, load))
        }
      }
      for (const [name, figures] of measured) medians.get(name)?.set(inFlight, mediansOf(printed, figures))
      report(inFlight, measured)
    }
    const oneByOne = async (work: 'keeping' | 'deferred' | 'passing') =>
      (await ours.measure(1, rounds * measureMs, { work })).p50Ms
    const calls = values.calls && {
      keepingRatio: await oneByOne('keeping'),
      callMs: await oneByOne('deferred'),
      passedCallMs: await oneByOne('passing'),
    }
    for (const [name, system] of systems) await checkBooks(name, system)
    const alone = values['load-only'] || store !== postgresStore ? {} : await measureAlone(ours)
    const single = { ...alone, ...calls }
    for (const { what, value, digits } of sumUp((row) => medians.get(row) ?? new Map(), single)) {
      if (values.json) console.log(JSON.stringify({ what, value }))
      else console.log(`${what.replace('PostgreSQL', store.kind).padEnd(100)} ${value.toFixed(digits)}`)
    }
  } finally {
    for (const system of systems.values()) await system.stop()
    rmSync(folder, { recursive: true, force: true })
  }
}

async function benchContention(levels: readonly number[], measureMs: number, rounds: number): Promise<void> {
  await withVerdictAlone('--contended', async (system) => {
    for (const work of ['in-order', 'transfer'] as const) await system.warmUp(Number(values['warm-up']) / 2, { work })
    const options = { accounts: numbersIn(values.contended ?? ''), levels, measureMs, rounds, json: values.json }
    await measureContention(system, options)
  })
}

async function benchOpposite(measureMs: number, rounds: number): Promise<void> {
  if (values.contended !== undefined || values.snapshots)
    throw new Error('--opposite cannot be combined with --contended or --snapshots.')
  if (!values.json) console.log(oppositeHeadings)
  for (const load of oppositeLoads) {
    const measure = async (system: System): Promise<void> => {
      await system.warmUp(Number(values['warm-up']), { work: 'in-order' })
      await measureOpposite(system, load, { measureMs, rounds, json: values.json })
    }
    await withVerdictAlone('--opposite', measure, { CAPACITY: String(load.capacity) })
  }
}

async function benchSnapshots(levels: readonly number[], measureMs: number, rounds: number): Promise<void> {
  if (values.contended !== undefined) throw new Error('--snapshots cannot be combined with --contended.')
  await withVerdictAlone('--snapshots', async (system) => {
    await system.warmUp(Number(values['warm-up']), { snapshotEveryMs: 250 })
    if (!(await measureSnapshots(system, { levels, measureMs, rounds, json: values.json }))) process.exitCode = 1
  })
}

/** Runs the workload of an option that needs no baseline system, and checks the books afterwards. */
async function withVerdictAlone(
  option: string,
  work: (system: System) => Promise<void>,
  environment: Readonly<Record<string, string>> = {},
): Promise<void> {
  if (values.before !== undefined || values.saga || values.tls || values.reads || values.calls)
    throw new Error(`${option} cannot be combined with --before, --saga, --tls, --reads or --calls.`)
  await using stack = new AsyncDisposableStack()
  const folder = mkdtempSync(join(tmpdir(), 'verdict-bench-'))
  stack.defer(() => rmSync(folder, { recursive: true, force: true }))
  const system = await System.start('verdict', stack.use(await startNats()), folder, { store, environment })
  stack.defer(() => system.stop())
  await work(system)
  await checkBooks('verdict', system)
}

function numbersIn(list: string): readonly number[] {
  return list.split(',').map(Number)
}

/** @throws Error if there is no such server, or for measurements that are of PostgreSQL alone */
function storeOf({ mysql, mariadb, saga, calls }: typeof values): BankStore {
  if (!mysql && !mariadb) return postgresStore
  if (saga || calls || (mysql && mariadb))
    throw new Error('--mysql and --mariadb cannot be combined with each other, with --saga or with --calls.')
  return mysqlStore(mysqlOrMariaDb(mysql ? 'MySQL' : 'MariaDB'))
}

/** What needs no baseline beside it, and would disturb the rounds. */
async function measureAlone(system: System): Promise<{ readonly restCores: number; readonly walBytes: number }> {
  await new Promise((resolve) => setTimeout(resolve, restAfterSeconds * 1_000))
  const ran = await watchProcesses(system.group, restSeconds)
  const restCores = [...ran.values()].reduce((sum, { cores }) => sum + cores, 0)
  return { restCores, walBytes: await walOfBranch(system) }
}

function report(inFlight: number, measured: ReadonlyMap<Row, readonly Figures[]>): void {
  const baselineRate = median((measured.get('floor') ?? []).map(({ perSecond }) => perSecond))
  for (const [name, figures] of measured) print(name, inFlight, mediansOf(printed, figures), baselineRate)
  const [before, logged, onePhase] = [measured.get('before'), measured.get('logged'), measured.get('one-phase')]
  const printing = { inFlight, json: values.json }
  if (before !== undefined) reportRatios({ system: 'verdict', ...printing }, measured.get('verdict') ?? [], before)
  const tls = measured.get('tls')
  if (tls !== undefined) reportRatios({ system: 'tls', ...printing }, tls, measured.get('verdict') ?? [], 'verdict')
  const oldReads = measured.get('old reads')
  if (oldReads !== undefined)
    reportRatios({ system: 'read-write', ...printing }, measured.get('read-write') ?? [], oldReads)
  const saga = measured.get('saga')
  for (const system of ['verdict', 'visible'] as const)
    if (saga !== undefined) reportRatios({ system, ...printing }, measured.get(system) ?? [], saga, 'saga')
  if (logged !== undefined)
    reportRatios({ system: 'read-write', ...printing }, measured.get('read-write') ?? [], logged, 'logged')
  if (onePhase !== undefined)
    reportRatios({ system: 'deferring', ...printing }, measured.get('deferring') ?? [], onePhase, 'one-phase')
}

/** No money was made or lost, and nothing is left prepared once the last second phases are through. */
async function checkBooks(name: Name, { databases }: System): Promise<void> {
  const deadlineMs = performance.now() + 10_000
  for (;;) {
    const books = await Promise.all(databases.map(({ url }) => store.readBooks(url)))
    const cents = books.reduce((sum, book) => sum + book.cents, 0)
    const prepared = books.reduce((sum, book) => sum + book.prepared, 0)
    const expected = banks.length * accounts * openingCents
    if (prepared === 0 && cents === expected) {
      console.error(`bench: the books of ${name} balance, nothing is left prepared`)
      return
    }
    if (performance.now() > deadlineMs) {
      throw new Error(
        `The books of ${name} do not balance: ${cents} cents of ${expected}, ${prepared} branches prepared.`,
      )
    }
    await new Promise((resolve) => setTimeout(resolve, 50))
  }
}

function print(system: Row, inFlight: number, figures: Figures, baselineRate: number): void {
  const ratioToFloor = figures.perSecond / baselineRate
  if (values.json) {
    console.log(JSON.stringify({ system, inFlight, ...figures, ratioToFloor }))
    return
  }
  const ms = (value: number, width: number): string => value.toFixed(2).padStart(width)
  const columns = [
    String(inFlight).padStart(9),
    system.padEnd(10),
    figures.perSecond.toFixed(0).padStart(10),
    ms(ratioToFloor, 8),
    ms(figures.p50Ms, 7),
    ms(figures.p99Ms, 7),
    ms(figures.cpuSecondsPer1000, 6),
    ms(figures.clientMs, 6),
    ms(figures.banksMs, 5),
    ms(figures.replicasMs, 8),
    ms(figures.postgresMs, 10),
    ms(figures.natsMs, 4),
    figures.switches.toFixed(0).padStart(8),
    String(figures.flushProbeUs).padStart(8),
    ms(figures.foreignCpu, 11),
  ]
  console.log(columns.join('  '))
}
