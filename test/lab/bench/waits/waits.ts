/** What the wait for earlier commits costs. `npm run lab -- bench waits --help`. */
import { parseArgs } from 'node:util'
import { estimate, formatEstimate } from '../common/confidence.ts'
import { CpuTimes } from '../common/machine.ts'
import { median } from '../common/median.ts'
import { parseCount, parsePositive } from '../common/options.ts'
import { type Services, startServices, type Variant } from './services.ts'

const usage = `npm run lab -- bench waits [--rounds 14] [--seconds 0.6] [--warm-up 10] [--plain-nats]

Measures a transaction that locks a row and then calls a service, by default and with waitForCommits: 'never'. Linux only.
Both services update a row, and each has a PostgreSQL server.

--rounds      the number of rounds for each row of the table
--seconds     how long each round measures each of the two variants
--warm-up     the seconds of load after each instance of the called service has started
--plain-nats  runs three replicas on one NATS server without TLS, instead of three processes of verdict server
`

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '14' },
    seconds: { type: 'string', default: '0.6' },
    'warm-up': { type: 'string', default: '10' },
    'plain-nats': { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})
const rounds = parseCount('--rounds', values.rounds)
const turnSeconds = parsePositive('--seconds', values.seconds)
const warmUpSeconds = parsePositive('--warm-up', values['warm-up'])

interface Load {
  readonly inFlight: number
  /** Whether each worker locks a separate row, or all lock the same one. */
  readonly row: 'separate' | 'hot'
  /** Further workers with separate rows and the default options. Their transactions are not counted. */
  readonly unrelated?: number
}

const fullLoad: Load = { inFlight: 32, row: 'separate' }
const hotLoad: Load = { inFlight: 4, row: 'hot' }
const loads: readonly Load[] = [{ inFlight: 1, row: 'separate' }, fullLoad, hotLoad, { ...hotLoad, unrelated: 6 }]
const variants: readonly Variant[] = ['default', 'never']
const headings = ['instances', 'in flight', 'locked row', 'unrelated', 'default/s', 'never/s', 'foreign CPU', 'ratio']

if (values.help) process.stdout.write(usage)
else await bench()

async function bench(): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const services = await startServices(stack, values['plain-nats'])
  printRow(headings)
  for (const instances of [1, 2]) {
    await services.addInstance()
    for (const variant of variants) await measureRate(services, fullLoad, variant, warmUpSeconds / variants.length)
    for (const load of loads)
      printRow([instances, load.inFlight, load.row, load.unrelated ?? 0, ...(await compare(services, load))])
  }
  console.log(`audit: both databases have all ${await services.audit()} transactions`)
  console.log('foreign CPU: the cores that other programs used. Above 0.2, repeat the run on a quiet machine.')
}

function printRow(cells: readonly (string | number)[]): void {
  console.log(cells.map((cell, column) => String(cell).padStart(headings[column]?.length ?? 0)).join('  '))
}

/** The order alternates between rounds, so that a drift of the machine's speed favours neither variant. */
async function compare(services: Services, load: Load): Promise<string[]> {
  const [before, startMs] = [CpuTimes.read(), performance.now()]
  const measured: Record<Variant, number>[] = []
  for (let round = 0; round < rounds; round += 1) {
    const rates = { default: 0, never: 0 }
    for (const variant of round % 2 === 0 ? variants : variants.toReversed())
      rates[variant] = await measureRate(services, load, variant, turnSeconds)
    measured.push(rates)
  }
  const after = CpuTimes.read()
  const foreignSeconds = after.machine - before.machine - (after.of(process.pid) - before.of(process.pid))
  return [
    ...variants.map((variant) => median(measured.map((rates) => rates[variant])).toFixed(0)),
    (Math.max(0, foreignSeconds) / secondsSince(startMs)).toFixed(2),
    formatEstimate(estimate(measured.map((rates) => rates.default / rates.never))),
  ]
}

/** Returns transactions per second. The time includes the last transactions, so no work is left for the next turn. */
async function measureRate(
  services: Services,
  { inFlight, row, unrelated = 0 }: Load,
  variant: Variant,
  seconds: number,
): Promise<number> {
  const startMs = performance.now()
  let count = 0
  const work = async (worker: number): Promise<void> => {
    for (; secondsSince(startMs) < seconds; count += 1)
      await services.transact(row === 'hot' ? 1 : worker, worker, variant)
  }
  let rate: number | undefined
  const others = Array.from({ length: unrelated }, async (_, index) => {
    while (rate === undefined) await services.transact(inFlight + index + 1, inFlight + index + 1, 'default')
  })
  const measuring = Promise.all(Array.from({ length: inFlight }, (_, index) => work(index + 1))).finally(() => {
    rate = count / secondsSince(startMs)
  })
  await Promise.all([measuring, ...others])
  return rate ?? 0
}

function secondsSince(startMs: number): number {
  return (performance.now() - startMs) / 1_000
}
