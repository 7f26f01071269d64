/**
 * Three scenarios on the test hosts. They run beside other tests, so they check no times. `npm run lab -- hosts` does.
 */
import { describe, expect, test } from 'vitest'
import { memoryFolder } from '../../infra/servers/memory-folder.ts'
import { patienceMs } from '../../infra/servers/until.ts'
import { scenarioNamed } from './all-scenarios.ts'
import { brokenConditions, summaryOf } from './report.ts'
import { whyNoHosts } from './requirements.ts'
import { runScenario } from './run-scenario.ts'
import { Site } from './site.ts'

const whyNot = whyNoHosts()
const options = { warmUpMs: 0, lastsMs: 0, flowsWithinMs: patienceMs }
/** Each step has its own limit, with a better message than that of a test's timeout. */
const timeout = 10 * patienceMs

describe('on separate hosts', () => {
  if (whyNot !== undefined) return test.skip(whyNot)

  test('commits flow, with right books, while a link or the leader is down', { timeout }, async () => {
    await using site = await Site.start({}, { parentFolder: memoryFolder() })
    for (const name of ['two-servers-apart', 'leader-cut-from-peers', 'blackhole-of-all']) {
      const scenario = scenarioNamed(name)
      const report = await runScenario(site, scenario, options)
      expect(brokenConditions(scenario, report), `${name}: ${summaryOf(scenario, report)}`).toEqual([])
    }
  })
})
