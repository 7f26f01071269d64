/** What a transaction costs one group, apart from any database. `npm run lab -- bench capacity --help`. */
import { parseArgs } from 'node:util'
import { Cluster, canRunServers } from '../../../../infra/servers/cluster.ts'
import { Guard } from '../../../../infra/servers/process.ts'
import { median, spreadOf, textOf } from '../common/median.ts'
import { parseCount, parsePositive, UsageError } from '../common/options.ts'
import { fillStores, storeBytes } from './fill-stores.ts'
import { LoadedGroup, type Measured, mainThread } from './loaded-group.ts'

const usage = `npm run lab -- bench capacity [--in-flight 64] [--rounds 3] [--max-records 3000000] [--scale 1]

Runs three processes of verdict server, a caller (orders), and two participants without a database (inventory and
payments). Prints the rate, the CPU time of each process for a transaction, its memory, and the size of the stores.
Three such groups take turns:

  base       new stores, and one instance of each service
  instances  ten instances of each service
  records    stores with an hour's records at the rate of base, which expire at that rate

--max-records shortens the retention if an hour has more records, because a million take about a minute to write.
--scale multiplies the warm-up, the duration of a turn and the number of records. Use 0.1 to try the command.
It needs Linux, nats-server, and 3 GB in the temporary folder for each million records.
`

const { values } = parseArgs({
  options: {
    'in-flight': { type: 'string', default: '64' },
    rounds: { type: 'string', default: '3' },
    'max-records': { type: 'string', default: '3000000' },
    scale: { type: 'string', default: '1' },
    help: { type: 'boolean', default: false },
  },
})
const inFlight = parseCount('--in-flight', values['in-flight'])
const rounds = parseCount('--rounds', values.rounds)
const maxRecords = parseCount('--max-records', values['max-records'])
const scale = parsePositive('--scale', values.scale)
if (scale > 1) throw new UsageError(`--scale has "${scale}": expected at most 1. For a longer run, raise --rounds.`)

/** V8 keeps compiling for about this many transactions. */
const warmUpTransactions = 12_000 * scale
/** One epoch, so that each turn includes the expiry of one epoch's records. */
const turnMs = 10_000 * scale
const warmUpStepMs = 2_000
const epochsPerMinute = 6

interface Variant {
  readonly name: string
  readonly group: LoadedGroup
  readonly turns: Measured[]
}

if (values.help) process.stdout.write(usage)
else if (process.platform === 'linux' && canRunServers()) await bench()
else throw new UsageError('This benchmark needs Linux and nats-server, and NATS_URL must not be set.')

async function bench(): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const base = await startVariant(stack, 'base', 1)
  const first = await base.group.measure(inFlight, turnMs)
  report(`base, alone: ${describe(first)}`)
  // The stores are filled before the next group starts, so that fewer warm processes have to wait.
  const records = await startVariant(stack, 'records', 1, Math.ceil((first.perSecond * turnMs) / 1_000))
  const variants = [base, await startVariant(stack, 'instances', 10), records]
  // The order is fixed, so that every group waits equally long for its turn.
  for (let round = 1; round <= rounds; round += 1)
    for (const { name, group, turns } of variants) {
      await group.measure(inFlight, warmUpStepMs * scale) // V8 shrinks the heap of a process that waits
      const measured = await group.measure(inFlight, turnMs)
      turns.push(measured)
      report(`round ${round}, ${name}: ${describe(measured)}`)
      if (measured.failed > 0) process.exitCode = 1
    }
  for (const variant of variants) await summarize(variant, base)
}

async function startVariant(
  stack: AsyncDisposableStack,
  name: string,
  instances: number,
  recordsPerEpoch = 0,
): Promise<Variant> {
  const minutes = Math.min(60, Math.ceil(maxRecords / (recordsPerEpoch * epochsPerMinute)))
  const cluster = stack.use(await Cluster.create(undefined, { retentionMs: minutes * 60_000 }))
  const guard = new Guard('KILL', cluster.folder) // an interrupted run must not leave gigabytes behind
  stack.defer(() => guard.release())
  if (recordsPerEpoch > 0) {
    report(`${name}: filling the stores for a retention of ${minutes} minutes`)
    const records = await fillStores(cluster.members, recordsPerEpoch)
    const bytes = median(cluster.members.map(storeBytes))
    report(`${name}: ${records} records take ${mebibytes(bytes)}, or ${Math.round(bytes / records)} bytes each`)
  }
  const group = await LoadedGroup.start(stack, cluster, { instances, oldRowsPerEpoch: recordsPerEpoch })
  report(`${name}: warming up`)
  while (group.committed < warmUpTransactions) await group.measure(inFlight, warmUpStepMs)
  return { name, group, turns: [] }
}

async function summarize({ name, group, turns }: Variant, base: Variant): Promise<void> {
  type Figure = (turn: Measured) => number
  const cpuOf =
    (part: string): Figure =>
    ({ cpuMs }) =>
      cpuMs.get(part) ?? Number.NaN
  const ratio = (figure: Figure): string =>
    textOf(spreadOf(turns.map((turn, round) => figure(turn) / figure(base.turns[round] ?? turn))))
  const rate: Figure = ({ perSecond }) => perSecond
  console.log(`\n${name}: ${median(turns.map(rate)).toFixed(0)} a second, ${ratio(rate)} of base`)
  printRow('', 'CPU ms', 'relative to base', 'relative to orders', 'MiB (with files)')
  for (const [part, memory] of [[mainThread, ''] as const, ...(await group.memory())]) {
    const cpu = cpuOf(part)
    const toCaller = turns.map((turn) => cpu(turn) / cpuOf('orders')(turn))
    printRow(part, textOf(spreadOf(turns.map(cpu))), ratio(cpu), textOf(spreadOf(toCaller)), memory)
  }
  const bound = 1_000 / median(turns.map(cpuOf(mainThread)))
  console.log(`Extrapolated: the ${mainThread} fills one core at ${bound.toFixed(0)} a second.`)
  const bytes = median(group.cluster.members.map(storeBytes))
  console.log(`After ${group.committed} commits, a store takes ${mebibytes(bytes)}, including its log.`)
}

function describe({ perSecond, failed, cpuMs }: Measured): string {
  const costs = [...cpuMs].map(([part, ms]) => `${part} ${ms.toFixed(3)}`)
  return `${perSecond.toFixed(0)} a second, ${failed} failed; CPU ms: ${costs.join(', ')}`
}

function report(text: string): void {
  console.log(`${process.uptime().toFixed(0).padStart(3)} s  ${text}`)
}

function printRow(...cells: readonly string[]): void {
  console.log(
    cells
      .map((cell) => cell.padEnd(22))
      .join('')
      .trimEnd(),
  )
}

function mebibytes(bytes: number): string {
  return `${Math.round(bytes / 2 ** 20)} MiB`
}
