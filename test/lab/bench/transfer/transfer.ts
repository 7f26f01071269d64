/**
 * The transfer: one debit and one credit at two services, each with its own database server, as one transaction. Beside
 * it, in the same run and in turns, the baseline: the same two prepared transactions driven by
 * hand, with no log; and, where one is named, an older checkout. `npm run lab -- bench --help`.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { startConfiguredNats } from '../../../../infra/servers/configured-nats.ts'
import { startNats } from '../../../../infra/servers/nats.ts'
import { makeCertificates } from '../../../../infra/servers/nats-keys.ts'
import { mysqlOrMariaDb } from '../../chaos/database.ts'
import { reportRatios } from '../common/checkout.ts'
import { usesServers } from '../common/coordinators.ts'
import type { Round } from '../common/generator-process.ts'
import { watchProcesses } from '../common/machine.ts'
import { mediansOf } from '../common/median.ts'
import { parseCount, parseCounts, parsePositive, UsageError } from '../common/options.ts'
import { benchCounts } from '../counts/counts.ts'
import { Delays } from '../delays/delays.ts'
import { benchHttp } from '../http/http.ts'
import { benchMessages } from '../http/messages.ts'
import { type BankStore, postgresStore } from './bank-store.ts'
import { checkBooks } from './books.ts'
import { measureContention } from './contention.ts'
import { walOfBranch } from './journal.ts'
import { mysqlStore } from './mysql-bank.ts'
import { measureOpposite, oppositeHeadings, oppositeLoads } from './opposite.ts'
import { measureSnapshots } from './snapshots.ts'
import { sumUp } from './summary.ts'
import { type Figures, System, warmUpTransfers } from './system.ts'
import { printed, printHeadings, printRows } from './table.ts'
import { usage } from './usage.ts'

/** The order over HTTP has many short turns. V8 keeps compiling its code until about order 12,000. */
const defaults = process.argv.includes('--http')
  ? { seconds: '0.5', rounds: '24', warmUp: '14000' }
  : { seconds: '5', rounds: '3', warmUp: String(warmUpTransfers) }
const { values, tokens } = parseArgs({
  tokens: true,
  options: {
    json: { type: 'boolean', default: false },
    'in-flight': { type: 'string' },
    contended: { type: 'string' },
    opposite: { type: 'boolean', default: false },
    snapshots: { type: 'boolean', default: false },
    http: { type: 'boolean', default: false },
    rows: { type: 'string' },
    counts: { type: 'boolean', default: false },
    'by-file': { type: 'boolean', default: false },
    transfers: { type: 'string' },
    'flush-ms': { type: 'string' },
    'round-trip-ms': { type: 'string' },
    seconds: { type: 'string', default: defaults.seconds },
    rounds: { type: 'string', default: defaults.rounds },
    starts: { type: 'string' },
    'warm-up': { type: 'string', default: defaults.warmUp },
    before: { type: 'string' },
    mysql: { type: 'boolean', default: false },
    mariadb: { type: 'boolean', default: false },
    saga: { type: 'boolean', default: false },
    tls: { type: 'boolean', default: false },
    'plain-nats': { type: 'boolean', default: false },
    reads: { type: 'boolean', default: false },
    calls: { type: 'boolean', default: false },
    'load-only': { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})
/** Rows that measure the system `verdict` with other transactions, or with the client's default `wait`. */
const loads = {
  visible: { wait: 'visible' },
  'old visible': { wait: 'visible' }, // measured on the older checkout
  'read-write': { wait: 'visible', work: 'read-write' },
  'old reads': { wait: 'visible', work: 'read-write' }, // measured on the older checkout
  logged: { wait: 'visible', work: 'logged' },
  'one-phase': { work: 'one-phase' },
  'old 1-phase': { work: 'one-phase' }, // measured on the older checkout
  deferring: { work: 'deferring' },
} as const satisfies Readonly<Record<string, Pick<Round, 'wait' | 'work'>>>
/** What the table calls the rows. JSON keeps their released names. */
const labels: Readonly<Record<string, string>> = {
  floor: 'baseline',
  visible: 'default',
  'old visible': 'old default',
  verdict: 'decided',
}
/** A group has nothing to do for so long before it is watched, and is watched for so long. */
const [restAfterSeconds, restSeconds] = [15, 15]
const store = values.help ? postgresStore : storeOf(values)
checkCombination()
const warmUp = parseCount('--warm-up', values['warm-up'], 0)
const turnMs = parsePositive('--seconds', values.seconds) * 1_000
const roundCount = parseCount('--rounds', values.rounds)
using delays = values.help ? undefined : startDelays()

if (values.help) process.stdout.write(usage)
else if (values.http && values.counts) {
  const { rows, before, json } = values
  await benchMessages({ rows, before, json, warmUp, orders: countedTransfers() })
} else if (values.counts) {
  const meters = values['by-file'] ? (['bytes', 'objects', 'files'] as const) : (['bytes', 'objects'] as const)
  await benchCounts({ warmUp, transfers: countedTransfers(), meters }, values.json)
} else if (values.http) {
  await benchHttp({
    rows: values.rows,
    before: values.before,
    levels: parseCounts('--in-flight', values['in-flight'] ?? '1,8,32'),
    measureMs: turnMs,
    rounds: roundCount,
    starts: parseCount('--starts', values.starts ?? '1'),
    items: values.contended === undefined ? undefined : parseCount('--contended', values.contended),
    warmUp,
    json: values.json,
    delays,
  })
} else if (values.opposite) await benchOpposite(turnMs, roundCount)
else {
  const [run, levels] = values.snapshots
    ? [benchSnapshots, '32']
    : values.contended === undefined
      ? [bench, '1,8,32']
      : [benchContention, '16']
  await run(parseCounts('--in-flight', values['in-flight'] ?? levels), turnMs, roundCount)
}

type Name = 'floor' | 'before' | 'saga' | 'verdict' | 'tls'
type Load = keyof typeof loads
type Row = Name | Load

async function bench(levels: readonly number[], measureMs: number, rounds: number): Promise<void> {
  if (values.before !== undefined && process.env['NATS_URL']) {
    throw new UsageError('--before needs a NATS server for each checkout: run it without NATS_URL.')
  }
  const folder = mkdtempSync(join(tmpdir(), 'verdict-bench-'))
  const systems = new Map<Name, System>()
  // Each system has a separate NATS server, because groups and services with the same names would receive each other's
  // messages.
  await using servers = new AsyncDisposableStack()
  // --before and --tls compare two systems that must differ in nothing else.
  const hasServers = usesServers(values['plain-nats'] || values.before !== undefined || values.tls)
  const start = async (name: Exclude<Name, 'tls'>, checkout?: string): Promise<void> => {
    const nats = name === 'verdict' && hasServers ? 'servers' : servers.use(await startNats())
    const options = {
      store,
      environment: { ...delays?.environment },
      ...(checkout !== undefined && { checkout: resolve(checkout) }),
    }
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
      const options = { store, environment: { ...delays?.environment, VERDICT_NATS_TLS_CA: ca } }
      systems.set('tls', await System.start('verdict', { url: `tls://127.0.0.1:${port}`, pid }, folder, options))
    }
    for (const system of systems.values()) {
      await delays?.exemptLeader(system)
      await delays?.check(system)
      for (const wait of ['decided', 'visible'] as const) await system.warmUp(warmUp / 2, { wait })
    }
    const coordinators = hasServers ? 'three processes of verdict server' : 'three replicas on one NATS server'
    const legend = `default: Verdict with the default options. decided: with wait: 'decided'. Both use ${coordinators}.`
    if (!values.json) printHeadings(legend, store.kind)
    const ours = systems.get('verdict')
    if (ours === undefined) throw new Error('unreachable: it was started')
    const requested = [
      ...(values.reads ? (['read-write', 'logged'] as const) : []),
      ...(values.calls ? (['one-phase', 'deferring'] as const) : []),
    ]
    for (const work of requested) await ours.warmUp(warmUp, { work })
    const older = systems.get('before')
    if (values.reads) await older?.warmUp(warmUp, { work: 'read-write' })
    if (values.calls) await older?.warmUp(warmUp, { work: 'one-phase' })
    const rows: (readonly [Row, System])[] = [...systems]
    for (const load of ['visible', ...requested] as const) {
      if (older !== undefined && load === 'visible') rows.push(['old visible', older])
      if (older !== undefined && load === 'read-write') rows.push(['old reads', older])
      if (older !== undefined && load === 'one-phase') rows.push(['old 1-phase', older])
      rows.push([load, ours])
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
      await delays?.checkLeader(ours)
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
    for (const [name, system] of systems) await checkBooks(name, system, store)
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
    for (const work of ['in-order', 'transfer'] as const) await system.warmUp(warmUp / 2, { work })
    const options = {
      accounts: parseCounts('--contended', values.contended ?? ''),
      levels,
      measureMs,
      rounds,
      json: values.json,
    }
    await measureContention(system, options)
  })
}

async function benchOpposite(measureMs: number, rounds: number): Promise<void> {
  if (values.contended !== undefined || values.snapshots)
    throw new UsageError('--opposite cannot be combined with --contended or --snapshots.')
  if (!values.json) console.log(oppositeHeadings)
  for (const load of oppositeLoads) {
    const measure = async (system: System): Promise<void> => {
      await system.warmUp(warmUp, { work: 'in-order' })
      await measureOpposite(system, load, { measureMs, rounds, json: values.json })
    }
    await withVerdictAlone('--opposite', measure, { CAPACITY: String(load.capacity) })
  }
}

async function benchSnapshots(levels: readonly number[], measureMs: number, rounds: number): Promise<void> {
  if (values.contended !== undefined) throw new UsageError('--snapshots cannot be combined with --contended.')
  await withVerdictAlone('--snapshots', async (system) => {
    await system.warmUp(warmUp, { snapshotEveryMs: 250 })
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
    throw new UsageError(`${option} cannot be combined with --before, --saga, --tls, --reads or --calls.`)
  await using stack = new AsyncDisposableStack()
  const folder = mkdtempSync(join(tmpdir(), 'verdict-bench-'))
  stack.defer(() => rmSync(folder, { recursive: true, force: true }))
  const nats = usesServers(values['plain-nats']) ? 'servers' : stack.use(await startNats())
  const system = await System.start('verdict', nats, folder, {
    store,
    environment: { ...delays?.environment, ...environment },
  })
  stack.defer(() => system.stop())
  await delays?.exemptLeader(system)
  await delays?.check(system)
  await work(system)
  await delays?.checkLeader(system)
  await checkBooks('verdict', system, store)
}

/** @throws Error for an option that --http or --counts would ignore, or that needs one of them */
function checkCombination(): void {
  const given: readonly string[] = tokens.flatMap((token) => (token.kind === 'option' ? [token.name] : []))
  const accepted: Readonly<Record<string, readonly string[]>> = {
    '--http': [
      'in-flight',
      'seconds',
      'rounds',
      'flush-ms',
      'round-trip-ms',
      'saga',
      'rows',
      'before',
      'starts',
      'contended',
    ],
    '--counts': ['by-file', 'transfers'],
    '--http --counts': ['transfers', 'rows', 'before'],
  }
  const mode = [...(values.http ? ['--http'] : []), ...(values.counts ? ['--counts'] : [])].join(' ')
  const options = accepted[mode]
  const other =
    options && given.find((name) => ![...options, 'http', 'counts', 'json', 'warm-up', 'help'].includes(name))
  if (other !== undefined) throw new UsageError(`${mode} cannot be combined with --${other}.`)
  if (!values.counts && (values['by-file'] || values.transfers !== undefined))
    throw new UsageError('--by-file and --transfers need --counts.')
  if (!values.http && (values.rows ?? values.starts) !== undefined)
    throw new UsageError('--rows and --starts need --http.')
}

function countedTransfers(): number {
  return parseCount('--transfers', values.transfers ?? '1000')
}

function startDelays(): Delays | undefined {
  if (values['flush-ms'] === undefined && values['round-trip-ms'] === undefined) return undefined
  if (store !== postgresStore)
    throw new UsageError('--flush-ms and --round-trip-ms cannot be combined with --mysql or --mariadb.')
  const started = new Delays({
    flushMs: Number(values['flush-ms'] ?? 0),
    roundTripMs: Number(values['round-trip-ms'] ?? 0),
  })
  const { flushMs, roundTripMs } = started.measured
  console.error(
    `bench: with the delays, a flush takes ${flushMs.toFixed(2)} ms and a round trip ${roundTripMs.toFixed(2)} ms`,
  )
  return started
}

/** @throws Error if there is no such server, or for measurements that are of PostgreSQL alone */
function storeOf({ mysql, mariadb, saga, calls }: typeof values): BankStore {
  if (!mysql && !mariadb) return postgresStore
  if (saga || calls || (mysql && mariadb))
    throw new UsageError('--mysql and --mariadb cannot be combined with each other, with --saga or with --calls.')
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
  printRows(inFlight, measured, values.json, labels)
  const comparisons = [
    ['verdict', 'before', 'before'],
    ['visible', 'old visible', 'before'],
    ['tls', 'verdict', 'verdict'],
    ['read-write', 'old reads', 'before'],
    ['one-phase', 'old 1-phase', 'before'],
    ['verdict', 'saga', 'saga'],
    ['visible', 'saga', 'saga'],
    ['read-write', 'logged', 'logged'],
    ['deferring', 'one-phase', 'one-phase'],
  ] as const
  for (const [row, other, otherName] of comparisons) {
    const [ours, theirs] = [measured.get(row), measured.get(other)]
    const system = values.json ? row : (labels[row] ?? row)
    if (ours && theirs) reportRatios({ system, inFlight, json: values.json }, ours, theirs, otherName)
  }
}
