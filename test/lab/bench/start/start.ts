/** What Verdict adds to the start of a service. `npm run bench -- start --help`. */
import { existsSync, mkdtempDisposableSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { startNats } from '../../../../infra/servers/nats.ts'
import { freePort } from '../../../../infra/servers/port.ts'
import { type Environment, Process } from '../../../../infra/servers/process.ts'
import { newProject, packVerdict } from '../../../processes/install/new-project.ts'
import { estimate, formatEstimate } from '../common/confidence.ts'
import { startMeasured } from '../common/coordinators.ts'
import { median } from '../common/median.ts'
import { parseCount, UsageError } from '../common/options.ts'
import { shopStore } from '../http/shop-store.ts'

const help = `npm run bench -- start [--before FILE] [--packed FILE] [--rounds 4]

Prints the CPU time that Verdict adds to the README's two services until they listen (startMs) and until their first
order has committed (firstOrderMs), and the memory that it has added by then (residentMiB).
--packed measures this packed file, instead of packing the checkout.
--before compares with another packed file.
In place of a packed file, both options accept a project that has everything installed.`

const figures = ['startMs', 'firstOrderMs', 'residentMiB'] as const
const services = ['orders', 'stock'] as const
type Usage = Record<(typeof figures)[number], number>
type Round = Record<(typeof services)[number], Usage>

const { values } = parseArgs({
  options: {
    before: { type: 'string' },
    packed: { type: 'string' },
    rounds: { type: 'string', default: '4' },
    help: { type: 'boolean', default: false },
  },
})
if (values.help) {
  console.log(help)
  process.exit(0)
}
const roundCount = parseCount('--rounds', values.rounds)
for (const option of ['packed', 'before'] as const) {
  const file = values[option]
  if (file !== undefined && !existsSync(file))
    throw new UsageError(`${resolve(file)} does not exist: --${option} expects a file from npm run pack.`)
}

await using stack = new AsyncDisposableStack()
const folder = stack.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-start-')))
const project = await install(values.packed ?? stack.use(packVerdict()).tarball)
const earlierProject = values.before === undefined ? undefined : await install(values.before)
const nats = stack.use(await startNats())
const database = stack.adopt(await shopStore.start(), (server) => server.stop())
stack.use((await startMeasured(nats, folder.path, { replicas: 1 })).cluster)

async function install(file: string): Promise<string> {
  if (statSync(file).isDirectory()) return resolve(file)
  const user = stack.use(newProject())
  await user.run('npm', 'install', '--no-audit', '--prefer-offline', resolve(file), 'express', 'pg', 'undici@7')
  return user.path('.')
}

/** Starts both services without Node's compile cache, as in a new container, and places one order. */
async function measure(cwd: string, variables: Environment): Promise<Round> {
  const command = [process.execPath, join(import.meta.dirname, 'start-service.cjs')]
  const environment = {
    ...variables,
    DATABASE_URL: database.url,
    NODE_ENV: 'production',
    NODE_COMPILE_CACHE: undefined,
  }
  const urlOf = ({ port }: Process): string => `http://127.0.0.1:${port}`
  const usageOf = async (service: Process) => (await (await fetch(`${urlOf(service)}/usage`)).json()) as Usage
  const port = await freePort()
  await using stock = new Process({ command, cwd, environment })
  await using orders = new Process({ command, cwd, environment })
  await Promise.all([stock.start({ PORT: `${port}` }), orders.start({ STOCK_URL: `http://127.0.0.1:${port}` })])
  const { ok } = await fetch(`${urlOf(orders)}/orders`, { method: 'POST' })
  if (!ok) throw new Error(`The order failed:\n${orders.lastLines}`)
  const round = { orders: await usageOf(orders), stock: await usageOf(stock) }
  await Promise.all([orders.terminate(), stock.terminate()])
  return round
}

const withVerdict = { VERDICT_NATS_URL: nats.url }
const plain: Round[] = []
const now: Round[] = []
const before: Round[] = []
const turns = [
  async () => plain.push(await measure(project, {})),
  async () => now.push(await measure(project, withVerdict)),
]
if (earlierProject !== undefined) turns.unshift(async () => before.push(await measure(earlierProject, withVerdict)))

await measure(project, withVerdict) // only the first start creates Verdict's tables
for (let round = 0; round < roundCount; round += 1) {
  for (const turn of round % 2 === 0 ? turns : turns.toReversed()) await turn()
}

for (const service of services) {
  for (const figure of figures) {
    const base = median(plain.map((round) => round[service][figure]))
    const added = (rounds: readonly Round[]): number[] => rounds.map((round) => round[service][figure] - base)
    const parts = [`${base.toFixed(0)} without Verdict, which adds ${median(added(now)).toFixed(0)}`]
    if (before.length > 0) {
      const ratios = added(now).map((value, at) => value / (added(before)[at] ?? Number.NaN))
      parts.push(`before ${median(added(before)).toFixed(0)}`, `ratio ${formatEstimate(estimate(ratios))}`)
    }
    console.log(service.padEnd(7), figure.padEnd(13), parts.join(', '))
  }
}
