/** What `isolationLevel: 'serializable'` costs. `npm run lab -- bench serializable --help`. */
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import type { Transaction } from '@verdict/client'
import pg from 'pg'
import type { RunningService } from 'verdict'
import { startPostgres } from '../../../../infra/servers/postgres.ts'
import { nodeCommand, Process } from '../../../../infra/servers/process.ts'
import { query } from '../../../../infra/servers/query.ts'
import { startClient } from '../common/client.ts'
import { estimate, formatEstimate } from '../common/confidence.ts'
import { startCoordinators } from '../common/coordinators.ts'
import { median } from '../common/median.ts'
import { parseCount, parsePositive } from '../common/options.ts'
import type { Row, SqlService } from './service.ts'
import {
  findViolations,
  plainItems,
  type Run,
  schemas,
  serviceNames,
  terminals,
  type Work,
  workloads,
} from './workloads.ts'

const usage = `npm run lab -- bench serializable [--rounds 8] [--seconds 1] [--warm-up 5] [--before FOLDER] [--workloads ${Object.keys(workloads).join()}]

Measures transactions over three services on one PostgreSQL server, with ${terminals} in flight. The variants take turns:

locks         READ COMMITTED, with row locks
per-database  SERIALIZABLE in each database, which is not safe across them (only for tpc-c)
option        isolationLevel: 'serializable'
before        the same, with the client and the services of the installed checkout in FOLDER

--warm-up     the seconds of load for each variant of no-conflicts and tpc-c

In tpc-c, each terminal has a warehouse with 10 districts, 3,000 customers and 10,000 items. A tenth of the orders and
15% of the payments use a random warehouse, and enable_seqscan is off.
It exits with 1 unless TPC-C's consistency conditions 1 to 4 hold at the end.
`

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '8' },
    seconds: { type: 'string', default: '1' },
    'warm-up': { type: 'string', default: '5' },
    workloads: { type: 'string', default: String(Object.keys(workloads)) },
    before: { type: 'string' },
    help: { type: 'boolean', default: false },
  },
})
const rounds = parseCount('--rounds', values.rounds)
const turnSeconds = parsePositive('--seconds', values.seconds)
const warmUpSeconds = parsePositive('--warm-up', values['warm-up'])

type Variant = 'locks' | 'per-database' | 'option' | 'before'

/** A client with its own database. */
interface Caller {
  readonly verdict: RunningService
  readonly pool: pg.Pool
}

type Callers = (variant: Variant) => Caller

interface Turn {
  readonly rate: number
  readonly commits: number
  readonly attempts: number
}

if (values.help) process.stdout.write(usage)
else await bench()

async function bench(): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const callers = await startServices(stack)
  console.log('workload  variant  commits/s  aborted attempts  rate relative to locks')
  for (const name of values.workloads.split(',')) {
    const workload = workloads[name]
    if (workload === undefined) throw new Error(`There is no workload ${name}. See --help.`)
    const variants: Variant[] = name === 'tpc-c' ? ['locks', 'per-database', 'option'] : ['locks', 'option']
    if (values.before !== undefined) variants.push('before')
    const warmUp = name === 'tpc-c' || name === 'no-conflicts' || name === 'own-database' ? warmUpSeconds : turnSeconds
    for (const variant of variants) await measure(callers(variant), workload, variant, warmUp)
    const turns = new Map(variants.map((variant) => [variant, [] as Turn[]]))
    for (let round = 0; round < rounds; round += 1)
      for (const variant of round % 2 === 0 ? variants : variants.toReversed())
        turns.get(variant)?.push(await measure(callers(variant), workload, variant, turnSeconds))
    for (const [variant, measured] of turns) printRow(`${name}  ${variant}`, measured, turns.get('locks') ?? [])
    const before = turns.get('before')
    if (before !== undefined) printRow(`${name}  option, relative to before`, turns.get('option') ?? [], before)
  }
  const { verdict, pool } = callers('locks')
  const audit = (tx: Transaction): Promise<number[]> => findViolations(runIn(tx, pool, 'locks'))
  const { value: violations } = await verdict.transaction(audit, { waitForCommits: 'always' })
  console.log(
    violations.length === 0 ? 'The consistency conditions hold.' : `Violated conditions: ${violations.join()}`,
  )
  if (violations.length > 0) process.exitCode = 1
}

function printRow(label: string, turns: readonly Turn[], base: readonly Turn[]): void {
  const sum = (field: keyof Turn): number => turns.reduce((total, turn) => total + turn[field], 0)
  const aborted = (100 * (1 - sum('commits') / sum('attempts'))).toFixed(0)
  const ratios = turns.map(({ rate }, round) => rate / (base[round]?.rate ?? Number.NaN))
  const ratio = turns === base ? '' : formatEstimate(estimate(ratios))
  console.log(`${label}  ${median(turns.map(({ rate }) => rate)).toFixed(0)}  ${aborted}%  ${ratio}`)
}

/** The variant `per-database` has its own services on the same databases, because they set the level. */
async function startServices(stack: AsyncDisposableStack): Promise<Callers> {
  const { path: folder } = stack.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-serializable-')))
  const { cluster } = await startCoordinators(stack, folder, false)
  const server = stack.use(await startPostgres({ maxConnections: 300 }))
  for (const name of serviceNames) {
    const url = new URL(name, server.url).href
    await query(server, `create database ${name}`)
    await query({ url }, schemas[name])
    for (const [NAME, LEVEL, checkout] of [
      [name, 'read committed', '.'],
      [`${name}-strict`, 'serializable', '.'],
      [`${name}-before`, 'read committed', values.before],
    ] as const) {
      if (checkout === undefined) continue
      const environment = { NAME, LEVEL, DATABASE_URL: url, NATS_URL: await cluster.addressFor(NAME) }
      const instance = new Process({
        command: nodeCommand(join(checkout, 'test/lab/bench/serializable/service.ts')),
        environment,
      })
      stack.defer(async () => void (await instance.terminate()))
      await instance.start()
    }
  }
  const connectionString = new URL('bench', server.url).href
  await query(server, 'create database bench')
  await query({ url: connectionString }, plainItems)
  const startCaller = async (checkout: string): Promise<Caller> => {
    const pool = stack.adopt(new pg.Pool({ connectionString }), (one) => one.end())
    const { startService } = await import(pathToFileURL(resolve(checkout, 'packages/entries/src/index.ts')).href)
    const options = { servers: await cluster.addressFor('bench'), database: pool }
    return { verdict: stack.use(await startClient(options, startService)), pool }
  }
  // The services accept only one name, so a second client causes a harmless warning that it is served twice.
  const current = await startCaller('.')
  const before = values.before === undefined ? current : await startCaller(values.before)
  return (variant) => (variant === 'before' ? before : current)
}

function runIn(tx: Transaction, pool: pg.Pool, variant: Variant): Run {
  const suffix = { locks: '', option: '', 'per-database': '-strict', before: '-before' }[variant]
  return async (service, ...statements) => {
    if (service !== 'own') return await tx.on<SqlService>(service + suffix).run(statements)
    let rows: readonly Row[] = []
    for (const [text, ...parameters] of statements) ({ rows } = await pool.query<Row>(text, parameters))
    return rows
  }
}

/** The time includes the last transactions, so no work is left for the next turn. */
async function measure(
  { verdict, pool }: Caller,
  workload: (terminal: number) => Work,
  variant: Variant,
  seconds: number,
): Promise<Turn> {
  const startMs = performance.now()
  const elapsed = (): number => (performance.now() - startMs) / 1_000
  const options = variant === 'option' || variant === 'before' ? ({ isolationLevel: 'serializable' } as const) : {}
  let [commits, attempts] = [0, 0]
  const runTerminal = async (terminal: number): Promise<void> => {
    for (; elapsed() < seconds; commits += 1) {
      const work = workload(terminal)
      const callback = (tx: Transaction): Promise<unknown> => {
        attempts += 1
        return work(runIn(tx, pool, variant), variant === 'locks' ? 'for update' : '')
      }
      await verdict.transaction(callback, { retry: 'contention', budgetMs: 60_000, ...options })
    }
  }
  await Promise.all(Array.from({ length: terminals }, (_, index) => runTerminal(index + 1)))
  return { rate: commits / elapsed(), commits, attempts }
}
