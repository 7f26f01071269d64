import { baselineOf, checkResult, checkTrial, checkTrials, type Trials } from './check-baseline.ts'
import { check } from './checker.ts'
import { type CrashPoint, maxStatements } from './crash-point.ts'
import { defaultBudgetMs, type Example } from './example.ts'
import type { Fault } from './fault.ts'
import type { Observation } from './observation.ts'
import type { OperationRun } from './operation-run.ts'
import { type CrashLine, CrashReport } from './report.ts'

/** The crash points of an example, and the way to run them. */
export interface PointRunner<Point extends CrashPoint> {
  /** The example without a crash. */
  readonly trial: Point
  pointsOf(statements: readonly string[], calls: OperationRun['calls']): readonly Point[]
  /** Runs one point on fresh data. */
  run(point: Point): Promise<Observation>
}

/** Runs the example twice without a crash, and compares each crash point with that. */
export async function runPoints<Point extends CrashPoint>(
  participant: string,
  test: Example,
  runner: PointRunner<Point>,
): Promise<CrashReport> {
  const { call, accept = [], budgetMs = defaultBudgetMs } = test
  const { operation } = call
  const reportOnly = (fault: Fault): CrashReport =>
    new CrashReport(participant, operation, [{ point: 'no crash; nothing else was tried', fault }], [])

  const seen = await runner.run(runner.trial)
  const [session = 'the session'] = seen.runs[0]?.session ?? []
  const first = { subject: { operation, session: `the \`${session}\`` }, budgetMs, seen }
  const fault = checkTrial(first)
  if (fault !== undefined) return reportOnly(fault)
  const trials = { ...first, repeated: await runner.run(runner.trial) }
  const trialFault = checkTrials(trials)
  // A call that writes nothing may be intended. After any other fault there is nothing to compare with.
  if (trialFault !== undefined && !(trialFault.kind === 'unseen' && accept.includes('unseen'))) {
    return reportOnly(trialFault)
  }
  return new CrashReport(participant, operation, await runAll(runner, trials), accept)
}

async function runAll<Point extends CrashPoint>(runner: PointRunner<Point>, trials: Trials): Promise<CrashLine[]> {
  const baseline = baselineOf(trials)
  const { seen } = trials
  const quiet = checkResult(trials) ?? check(runner.trial, { ...seen, again: undefined }, baseline)
  const lines = [lineOf(runner.trial.title, quiet)]
  const statements = seen.runs[0]?.statements.map(({ text }) => text) ?? []
  for (const point of runner.pointsOf(statements.slice(0, maxStatements), seen.runs[0]?.calls ?? [])) {
    const observed = await runner.run(point)
    const title = observed.isReached ? point.title : `${point.title} (not reached)`
    const requests = point.kind === 'deferred' ? repeatedRequests(observed) : ''
    lines.push(lineOf(title + requests, check(point, observed, baseline)))
  }
  const left = statements.length - maxStatements
  return left > 0 ? [...lines, { point: `statements after the first ${maxStatements}: not tried (${left})` }] : lines
}

/**
 * The requests that a deferred call has sent more than once. The other system can recognize a duplicate only by the key
 * of the call.
 */
function repeatedRequests({ runs }: Observation): string {
  const requests = runs.flatMap(({ network }) => [...network])
  const repeated = requests.filter((request, index) => requests.indexOf(request) < index)
  return repeated.length === 0 ? '' : `; again, under the same key: ${[...new Set(repeated)].join(', ')}`
}

function lineOf(point: string, fault: CrashLine['fault']): CrashLine {
  return fault === undefined ? { point } : { point, fault }
}
