import { isDeepStrictEqual } from 'node:util'
import type { CrashPoint } from './crash-point.ts'
import type { Fault } from './fault.ts'
import { difference, faults, type Subject } from './fault-messages.ts'
import type { CallOutcome, Observation } from './observation.ts'
import { unawaited } from './operation-run.ts'

/** What the example does without a crash. */
export interface Baseline {
  readonly subject: Subject
  readonly budgetMs: number
  readonly before: unknown
  readonly after: unknown
  /** Result of the call; undefined if it differs each time. */
  readonly called: CallOutcome | undefined
  /** State after a second run of the same call; undefined if that is refused. */
  readonly second: unknown
}

/** Returns the fault at one crash point; undefined if the service behaved correctly. */
export function check(point: CrashPoint, seen: Observation, baseline: Baseline): Fault | undefined {
  return (
    checkRuns(seen, baseline) ??
    checkState(point, seen, baseline) ??
    checkNextRun(point, seen, baseline) ??
    (point.kind === 'deferred' ? undefined : checkNetwork(seen, baseline))
  )
}

/** Checks the runs themselves, whatever their outcome. */
export function checkRuns(
  { runs, called }: Observation,
  { subject, budgetMs }: Pick<Baseline, 'subject' | 'budgetMs'>,
): Fault | undefined {
  for (const run of runs) {
    const statement = unawaited(run)
    if (statement !== undefined) return faults.unawaited(subject, statement.text)
  }
  if (called?.kind !== 'stuck') return undefined
  const { waitsFor } = called
  const blocker = waitsFor === undefined ? 'something other than its statements' : `a statement (${waitsFor})`
  return faults.slow(subject, budgetMs, blocker)
}

function checkNetwork({ runs }: Observation, { subject }: Pick<Baseline, 'subject'>): Fault | undefined {
  const [begun] = runs.flatMap(({ network }) => [...network])
  return begun === undefined ? undefined : faults.network(subject, begun)
}

function checkState(point: CrashPoint, seen: Observation, baseline: Baseline): Fault | undefined {
  const { subject, before, after } = baseline
  const early = seen.early.filter((copy) => !isDeepStrictEqual(copy, before))
  const isEarly = early.length > 0
  if (point.kind === 'at-once') return checkRace(seen, baseline)
  if (seen.outcome !== 'committed') {
    if (isDeepStrictEqual(seen.state, before))
      return isEarly ? faults.early(subject, difference(before, early[0])) : undefined
    return faults.left(subject, point.when, difference(before, seen.state))
  }
  const isSame = isDeepStrictEqual(seen.state, after)
  if (isSame && isEarly) return faults.early(subject, difference(before, early[0]))
  const isExpected =
    isSame && (seen.called === undefined || isDeepStrictEqual(seen.called, baseline.called ?? seen.called))
  if (isExpected) return undefined
  const found = isSame ? difference(baseline.called, seen.called) : difference(after, seen.state)
  if (point.kind === 'transaction' && point.fail !== undefined) {
    const text = seen.runs[0]?.statements[point.fail - 1]?.text ?? ''
    return faults.swallowed(subject, point.when, text, found)
  }
  // Writes outside the transaction show after an abort. If nothing was left then, an earlier run has changed something
  // in memory. No deferred call aborts.
  if (seen.runs.length > 1 && point.kind !== 'deferred') return faults.memory(subject, found)
  if (isSame) return faults.varies(subject, found)
  return faults.notOnce(subject, point.when, found)
}

function checkRace(seen: Observation, { subject, before, after, second }: Baseline): Fault | undefined {
  const expected = seen.outcome !== 'committed' ? before : seen.again === undefined ? after : second
  return isDeepStrictEqual(seen.state, expected) ? undefined : faults.race(subject, difference(expected, seen.state))
}

function checkNextRun(point: CrashPoint, seen: Observation, { subject, after, called }: Baseline): Fault | undefined {
  if (seen.isLocked) return faults.locked(subject, point.when)
  if (seen.again === undefined || point.kind === 'at-once') return undefined
  if (!isDeepStrictEqual(seen.again.state, after)) return faults.memory(subject, difference(after, seen.again.state))
  if (called === undefined || isDeepStrictEqual(seen.again.called, called)) return undefined
  return faults.memory(subject, difference(called, seen.again.called))
}
