import { loadavg } from 'node:os'
import { isDeepStrictEqual } from 'node:util'
import { showDiagnoses } from './diagnoses.ts'
import { brokenConditions, brokenPromises, summaryOf } from './report.ts'
import { whyNotScenario } from './requirements.ts'
import { type RunOptions, runScenario } from './run-scenario.ts'
import type { Scenario } from './scenario.ts'
import { Site, type SiteOptions } from './site.ts'

const warmUpMs = 10_000
/** Longer than any pause that a scenario allows. */
const flowsWithinMs = 35_000

interface SeriesOptions {
  /** How long each fault lasts at least. */
  readonly lastsMs: number
  readonly showsDiagnoses: boolean
  /** Returns the options of a site that is started for this scenario. */
  readonly siteOptions: (name: string) => SiteOptions
}

/**
 * Runs the scenarios, prints a line for each, and returns whether none failed. Consecutive scenarios of one layout
 * share a site, until one of them fails.
 */
export async function runSeries(
  scenarios: readonly (readonly [name: string, scenario: Scenario])[],
  { lastsMs, showsDiagnoses, siteOptions }: SeriesOptions,
): Promise<boolean> {
  const options: RunOptions = {
    lastsMs,
    warmUpMs,
    flowsWithinMs,
    ...(showsDiagnoses && { duringFault: showDiagnoses }),
  }
  const counts = { passed: 0, failed: 0, skipped: 0 }
  let site: Site | undefined
  for (const [index, [name, scenario]] of scenarios.entries()) {
    const whyNot = whyNotScenario(scenario)
    if (whyNot !== undefined) {
      console.log(`skipped ${name}: ${whyNot}`)
      counts.skipped += 1
      continue
    }
    let summary = 'did not finish'
    let problems: string[]
    try {
      site ??= await Site.start(scenario.layout, siteOptions(name))
      site.network.log('scenarios', name)
      const report = await runScenario(site, scenario, options)
      summary = summaryOf(scenario, report)
      problems = [...brokenConditions(scenario, report), ...brokenPromises(scenario, report)]
    } catch (error) {
      problems = [error instanceof Error ? error.message : String(error)]
    }
    const hasPassed = problems.length === 0
    counts[hasPassed ? 'passed' : 'failed'] += 1
    console.log(`${hasPassed ? 'ok     ' : 'FAILED '} ${name}: ${summary}; load ${loadavg()[0]?.toFixed(1)}`)
    for (const problem of problems) console.log(`          ${problem}`)
    const next = scenarios[index + 1]?.[1]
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
