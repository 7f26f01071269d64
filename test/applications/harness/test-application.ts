import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { basename, join, resolve } from 'node:path'
import { beforeAll, expect, test } from 'vitest'
import { mysqlPrograms } from '../../../infra/servers/mysql.ts'
import { Process } from '../../../infra/servers/process.ts'
import { findDifferences, findUnexpectedEnds, type Run, type StepResult } from './comparison.ts'
import { describeCosts } from './costs.ts'
import { createProject } from './installation.ts'
import { tarballVariable } from './pack-once.ts'
import { loadScenario, type Plan, resultsFile, type Variant } from './plan.ts'

export const outputs: string = join(import.meta.dirname, '..', '..', '..', '.tools', 'applications')
/** Enough for a first installation and its migrations on a busy machine. */
export const maxRunsMs = 1_800_000
/** A scenario with fewer steps has ended early. */
const minSteps = 40

/** Runs a program that takes the plan, in a new project of the application and in a new network namespace. */
export async function runInProject(program: string, plan: Plan): Promise<Process> {
  rmSync(plan.output, { recursive: true, force: true })
  mkdirSync(plan.output, { recursive: true })
  if (plan.database === 'mysql') mysqlPrograms() // downloads the server while there is a network
  const { application } = await loadScenario(plan)
  using project = await createProject(basename(plan.folder), application, resolve(process.env[tarballVariable] ?? ''))
  const started = new Process({
    name: 'runs',
    command: ['unshare', '--net', process.execPath, program, JSON.stringify(plan)],
    environment: process.env,
    cwd: project.path,
    logFolder: plan.output,
  }).spawn()
  await started.closed
  return started
}

/** Defines the tests of the application in a folder. */
export async function testApplication(folder: string, variant: Variant): Promise<void> {
  const name = basename(folder)
  const plan: Plan = { ...variant, folder, output: join(outputs, `${name}-${variant.database}-${variant.role}`) }
  const scenario = await loadScenario(plan)
  const hint = `The logs and results are in ${plan.output}`
  let ended: Process

  beforeAll(async () => {
    ended = await runInProject(join(import.meta.dirname, 'runs-main.ts'), plan)
  }, maxRunsMs)

  function stepsOf(run: Run): StepResult[] {
    const file = resultsFile(plan, run)
    if (!existsSync(file)) throw new Error(`The run "${run}" has not begun. ${hint}`)
    return JSON.parse(readFileSync(file, 'utf8'))
  }

  function expectNone(problems: readonly string[]): void {
    if (problems.length > 0) expect.fail([`${problems.length} steps are wrong. ${hint}`, ...problems].join('\n\n'))
  }

  test('all runs reach their end, and leave no transaction prepared', () => {
    expect(ended.exitStatus, ended.lines.join('\n')).toBe(0)
  })

  test('without Verdict, each step ends as the scenario says', () => {
    expectNone(findUnexpectedEnds(stepsOf('plain')))
    expect(stepsOf('plain').length).toBeGreaterThanOrEqual(minSteps)
  })

  test('in a transaction with a second service, each step has the same response and rows', () => {
    expectNone(findDifferences(stepsOf('plain'), stepsOf('joined'), scenario))
  })

  test('a forced abort leaves nothing, and the repeated step has the same response and rows', () => {
    expect(stepsOf('aborted').filter(({ writes, aborted }) => writes && aborted === undefined)).toEqual([])
    expectNone(findDifferences(stepsOf('plain'), stepsOf('aborted'), scenario))
  })

  test('the round trips and the CPU time of the steps are measured', () => {
    const table = describeCosts(stepsOf('plain'), stepsOf('joined'))
    writeFileSync(join(plan.output, 'costs.txt'), `${table}\n`)
    process.stdout.write(`\n${basename(plan.output)}\n${table}\n`)
    const unmeasured = stepsOf('joined').filter(({ rows, cost }) => rows.length > 0 && !cost?.cpuMs)
    expect(unmeasured).toEqual([])
    expect(table, 'a writing step has no round trip').not.toMatch(/NaN|Infinity/)
  })

  test('writes overlap, and some of them abort while others commit', () => {
    const overlapping = stepsOf('aborted').filter(({ responses }) => responses.length > 1)
    expect(overlapping).not.toEqual([])
    expect(overlapping.filter(({ forcedAborts }) => forcedAborts === 0).map(({ name }) => name)).toEqual([])
  })
}
