// `npm run hosts`: runs scenarios on the test hosts, and prints a line for each.
import { loadavg } from 'node:os'
import { join, resolve } from 'node:path'
import { isDeepStrictEqual, parseArgs } from 'node:util'
import { natsProgram } from '../../infra/servers/nats.ts'
import { expandFamilies, namedScenarios, scenarioNamed } from './all-scenarios.ts'
import { compareCosts, layoutOfPreviousRelease } from './costs.ts'
import { showDiagnoses } from './diagnoses.ts'
import { brokenConditions, brokenPromises, summaryOf } from './report.ts'
import { whyNoHosts, whyNotScenario } from './requirements.ts'
import { type RunOptions, runScenario } from './run-scenario.ts'
import { runSync } from './run-sync.ts'
import type { Scenario } from './scenario.ts'
import { Site, type SiteOptions } from './site.ts'
import { measureSizing } from './sizing.ts'

const usage = `Usage: npm run hosts -- DAY... [options]

Runs the README's two services against real servers in network namespaces, and causes the fault of each scenario. It needs root.

A scenario is a name from --list, or links between a, b, c (the leader), orders and stock: a-b is cut, a:b loses what a sends
to b, and a-b,stock-c are two cuts. each-link, each-two-links, locks and all stand for several scenarios.

  --list            prints the names of the scenarios
  --show            prints verdict status, verdict doctor and /readyz at the end of each fault
  --hold SECONDS    how long a fault lasts at least (default: 6)
  --logs FOLDER     keeps the logs of the hosts, in a subfolder for each site
  --nats VERSION    2.9.10, 2.10.27 or 2.15 (default: the installed nats-server, or that of Debian)
  --previous        runs the scenarios with servers and services of the previous release
  --share K/N       runs only the Kth of N equal parts of the scenarios
  --costs           runs no scenario, but compares idle CPU and throughput with the previous release
  --rounds N        how often --costs measures each release (default: 4)
  --sizing PROGRAM  runs no scenario, but measures the CPU time, memory and disk space of servers of this installed verdict`

const warmUpMs = 10_000
/** Longer than any pause that a scenario allows. */
const flowsWithinMs = 35_000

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
      share: { type: 'string', default: '1/1' },
      costs: { type: 'boolean' },
      rounds: { type: 'string', default: '4' },
      sizing: { type: 'string' },
    },
  })
  const [share = 0, shares = 0] = /^\d+\/\d+$/.test(values.share) ? values.share.split('/').map(Number) : []
  if (share < 1 || share > shares) throw new Error(`--share is ${values.share}: expected a part such as 2/6.`)
  if (!(Number(values.hold) >= 0)) throw new Error(`--hold is ${values.hold}: expected a number of seconds.`)
  if (!/^[1-9]\d*$/.test(values.rounds)) throw new Error(`--rounds is ${values.rounds}: expected a positive integer.`)
  if (values.nats !== undefined) {
    process.env['NATS_VERSION'] = values.nats
    natsProgram()
  }
  const scenarios = expandFamilies(positionals)
    .filter((_, index) => index % shares === share - 1)
    .map((name): [string, Scenario] => {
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

/** Runs the scenarios, and returns whether none failed. Consecutive scenarios of one layout share a site, until one of them fails. */
async function runScenarios(args: Arguments): Promise<boolean> {
  const options: RunOptions = {
    lastsMs: 1_000 * Number(args.hold),
    warmUpMs,
    flowsWithinMs,
    ...(args.show && { duringFault: showDiagnoses }),
  }
  const counts = { passed: 0, failed: 0, skipped: 0 }
  let site: Site | undefined
  for (const [index, [name, scenario]] of args.scenarios.entries()) {
    const whyNot = whyNotScenario(scenario)
    if (whyNot !== undefined) {
      console.log(`skipped ${name}: ${whyNot}`)
      counts.skipped += 1
      continue
    }
    let summary = 'did not finish'
    let problems: string[]
    try {
      site ??= await Site.start(scenario.layout, siteOptions(args, name))
      site.network.log('scenarios', name)
      const report = await runScenario(site, scenario, options)
      summary = summaryOf(scenario, report)
      problems = [...brokenConditions(scenario, report), ...brokenPromises(scenario, report)]
    } catch (error) {
      problems = [messageOf(error)]
    }
    const hasPassed = problems.length === 0
    counts[hasPassed ? 'passed' : 'failed'] += 1
    console.log(`${hasPassed ? 'ok     ' : 'FAILED '} ${name}: ${summary}; load ${loadavg()[0]?.toFixed(1)}`)
    for (const problem of problems) console.log(`          ${problem}`)
    const next = args.scenarios[index + 1]?.[1]
    const suitsNext =
      next !== undefined &&
      isDeepStrictEqual(next.layout ?? {}, scenario.layout ?? {}) &&
      whyNotScenario(next) === undefined
    if (hasPassed && !scenario.changesSite && suitsNext) continue
    await site?.[Symbol.asyncDispose]()
    site = undefined
  }
  console.log(`${counts.passed} passed, ${counts.failed} failed, ${counts.skipped} skipped`)
  return counts.failed === 0
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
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
  else if (!(await runScenarios(args))) process.exitCode = 1
}

try {
  await main(readArguments())
} catch (error) {
  console.error(messageOf(error))
  process.exitCode = 2
}
