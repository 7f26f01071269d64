// `npm run lab -- hosts`: reads the command line, and starts either a series of scenarios or a benchmark.
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { natsProgram } from '../../infra/servers/nats.ts'
import { expandFamilies, namedScenarios, scenarioNamed } from './all-scenarios.ts'
import { compareCosts, layoutOfPreviousRelease } from './costs.ts'
import { whyNoHosts, whyNotScenario } from './requirements.ts'
import { runSync } from './run-sync.ts'
import type { Scenario } from './scenario.ts'
import { runSeries } from './scenario-series.ts'
import type { SiteOptions } from './site.ts'
import { measureSizing } from './sizing.ts'

const usage = `Usage: npm run lab -- hosts SCENARIO... [options]

Runs the README's two services against real servers in network namespaces, and causes the fault of each scenario. It needs root.

A scenario is a name from --list, or links between a, b, c (the leader), orders and stock: a-b is cut, a:b loses what a sends
to b, and a-b,stock-c are two cuts. each-link, each-two-links, locks, candidate and all stand for several scenarios.

  --list            prints the names of the scenarios
  --show            prints verdict status, verdict doctor and /readyz at the end of each fault
  --hold SECONDS    how long a fault lasts at least (default: 6)
  --logs FOLDER     keeps the logs of the hosts, in a subfolder for each site
  --nats VERSION    2.9.10, 2.10.27 or 2.15 (default: the installed nats-server, or that of Debian)
  --previous        runs the scenarios with servers and services of the previous release
  --costs           runs no scenario, but compares idle CPU and throughput with the previous release
  --rounds N        how often --costs measures each release (default: 4)
  --sizing PROGRAM  runs no scenario, but measures the CPU time, memory and disk space of servers of this installed verdict`

function readArguments() {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      help: { type: 'boolean' },
      list: { type: 'boolean' },
      show: { type: 'boolean' },
      hold: { type: 'string', default: '6' },
      logs: { type: 'string' },
      nats: { type: 'string' },
      previous: { type: 'boolean' },
      costs: { type: 'boolean' },
      rounds: { type: 'string', default: '4' },
      sizing: { type: 'string' },
    },
  })
  if (!(Number(values.hold) >= 0)) throw new Error(`--hold is ${values.hold}: expected a number of seconds.`)
  if (!/^[1-9]\d*$/.test(values.rounds)) throw new Error(`--rounds is ${values.rounds}: expected a positive integer.`)
  if (values.nats !== undefined) {
    process.env['NATS_VERSION'] = values.nats
    natsProgram()
  }
  const scenarios = expandFamilies(positionals).map((name): [string, Scenario] => {
    const scenario = scenarioNamed(name)
    return [
      name,
      values.previous ? { ...scenario, layout: { ...scenario.layout, ...layoutOfPreviousRelease } } : scenario,
    ]
  })
  return { ...values, scenarios }
}

type Arguments = ReturnType<typeof readArguments>

function siteOptions({ logs }: Arguments, name: string): SiteOptions {
  return logs === undefined ? {} : { logs: join(resolve(process.env['INIT_CWD'] ?? '', logs), name) }
}

async function main(args: Arguments): Promise<void> {
  if (args.list) return console.log(Object.keys(namedScenarios).join('\n'))
  if (args.help || (args.scenarios.length === 0 && !args.costs && !args.sizing)) return console.log(usage)
  const whyNot = whyNoHosts() ?? (args.costs ? whyNotScenario({ layout: layoutOfPreviousRelease }) : undefined)
  if (whyNot !== undefined) return console.log(`${whyNot}\n0 passed, 0 failed, ${args.scenarios.length || 1} skipped`)
  console.log(runSync([natsProgram(), '--version']).trim())
  if (args.costs) await compareCosts(Number(args.rounds), siteOptions(args, 'costs'))
  else if (args.sizing)
    await measureSizing(resolve(process.env['INIT_CWD'] ?? '', args.sizing), siteOptions(args, 'sizing'))
  else {
    const hasPassed = await runSeries(args.scenarios, {
      lastsMs: 1_000 * Number(args.hold),
      showsDiagnoses: args.show === true,
      siteOptions: (name) => siteOptions(args, name),
    })
    if (!hasPassed) process.exitCode = 1
  }
}

try {
  await main(readArguments())
} catch (error) {
  console.error(error instanceof Error ? error.message : String(error))
  process.exitCode = 2
}
