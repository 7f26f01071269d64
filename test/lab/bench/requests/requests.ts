/** What `startService` costs requests that use no transaction. `npm run lab -- bench requests --help`. */
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { root } from '../common/checkout.ts'
import { estimate, formatEstimate } from '../common/confidence.ts'
import { mediansOf } from '../common/median.ts'
import { parseCount, UsageError } from '../common/options.ts'
import { ask, type Cost, measure, newService, startServers } from './services.ts'

const knownRoutes = ['empty', 'query', 'fetch', 'http', 'promises']

const usage = `npm run lab -- bench requests [--json] [--routes query] [--starts 3] [--warm-up 12000] [--requests 6000] [--node PATH] [--built]

Sends the same requests to two Express services at the same time, one of which has called startService. Prints for each
route the CPU time of a request, and the bytes of it that reach V8's old space.
--routes chooses among empty, query, fetch, http (a call with node:http) and promises.
--starts is the number of fresh starts of both services. Each is one sample for the confidence interval.
--node runs the services with another Node.
--built uses the result of npm run build instead of the sources.
--json prints one JSON object a line instead.
`

const { values } = parseArgs({
  options: {
    json: { type: 'boolean', default: false },
    routes: { type: 'string', default: 'query' },
    starts: { type: 'string', default: '3' },
    'warm-up': { type: 'string', default: '12000' },
    requests: { type: 'string', default: '6000' },
    node: { type: 'string', default: process.execPath },
    built: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})

/** V8 would size the young generation by what each service has allocated while it loaded the sources. */
const node = [values.node, '--min-semi-space-size=16', '--max-semi-space-size=16']
if (!values.built) node.push('--conditions=@verdict/source')

type Sample = Readonly<Record<'plain' | 'verdict', Cost>>

if (values.help) process.stdout.write(usage)
else await bench()

async function bench(): Promise<void> {
  const starts = parseCount('--starts', values.starts)
  const warmUp = parseCount('--warm-up', values['warm-up'], 0)
  const requests = parseCount('--requests', values.requests)
  const routes = values.routes.split(',')
  const unknown = routes.find((route) => !knownRoutes.includes(route))
  if (unknown !== undefined)
    throw new UsageError(`--routes has "${unknown}": expected some of ${knownRoutes.join(', ')}.`)
  await using stack = new AsyncDisposableStack()
  // The bundle also needs the dependencies that only the packages of the workspace have.
  const environment = { ...(await startServers(stack)), NODE_PATH: join(root, 'node_modules/.pnpm/node_modules') }
  const samplesOf = new Map<string, Sample[]>(routes.map((route) => [route, []]))
  for (let start = 0; start < starts; start += 1) {
    await using plainService = newService(node, environment)
    await using verdictService = newService(node, { ...environment, NAME: `shop-${start}` })
    const services = [plainService, verdictService]
    await Promise.all(services.map((service) => service.start()))
    await Promise.all(services.map((service) => ask(service, 'collect')))
    for (const [route, samples] of samplesOf) {
      await measure(services, route, warmUp)
      const [plain, verdict] = await measure(services, route, requests)
      if (plain && verdict) samples.push({ plain, verdict })
    }
  }
  for (const [route, samples] of samplesOf) print(route, samples)
}

function print(route: string, samples: readonly Sample[]): void {
  const cpu = estimate(samples.map(({ plain, verdict }) => verdict.cpuUs / plain.cpuUs))
  const costOf = (service: keyof Sample): Cost =>
    mediansOf(
      ['cpuUs', 'promotedBytes'],
      samples.map((one) => one[service]),
    )
  const both = (figure: keyof Cost): string =>
    `${costOf('verdict')[figure].toFixed(0)} against ${costOf('plain')[figure].toFixed(0)}`
  if (values.json) console.log(JSON.stringify({ route, cpu, plain: costOf('plain'), verdict: costOf('verdict') }))
  else
    console.log(
      `${route.padEnd(8)}  CPU ${formatEstimate(cpu)}, ${both('cpuUs')} µs, ${both('promotedBytes')} bytes promoted`,
    )
}
