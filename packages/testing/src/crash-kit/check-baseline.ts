import { isDeepStrictEqual } from 'node:util'
import { type Baseline, checkRuns } from './checker.ts'
import type { Fault } from './fault.ts'
import { difference, faults, type Subject, show } from './fault-messages.ts'
import type { Observation } from './observation.ts'

/** Code of `@verdict/postgres` for a statement that would end the transaction. */
const misused = 'branch-misused'
const unserializableCodes: ReadonlySet<string> = new Set(['bad-payload', 'payload-too-large'])

/** The example, committed without a crash. */
export interface Trial {
  readonly subject: Subject
  readonly budgetMs: number
  readonly seen: Observation
}

/** The example, committed once more on fresh data and in a new process. */
export interface Trials extends Trial {
  readonly repeated: Observation
}

/** Returns the fault that prevents all crash points: the example fails without any crash. */
export function checkTrial(trial: Trial): Fault | undefined {
  const { subject, seen } = trial
  const fault = checkRuns(seen, trial) ?? checkRefusal(seen, trial) ?? checkValue(seen, subject)
  return fault ?? (seen.isLocked ? faults.locked(subject, 'With no crash at all') : undefined)
}

/** Returns the fault that prevents comparisons: the example leaves different data each time, or none. */
export function checkTrials({ subject, seen, repeated }: Trials): Fault | undefined {
  if (!isDeepStrictEqual(seen.before, repeated.before)) {
    return faults.unsteady(subject, difference(seen.before, repeated.before))
  }
  if (!isDeepStrictEqual(seen.state, repeated.state)) {
    return faults.varies(subject, difference(seen.state, repeated.state))
  }
  return isDeepStrictEqual(seen.state, seen.before) ? faults.unseen(subject) : undefined
}

/** Returns the baseline for the crash points. */
export function baselineOf({ subject, budgetMs, seen, repeated }: Trials): Baseline {
  const { before, state, called, again } = seen
  return {
    subject,
    budgetMs,
    before,
    after: state,
    called: isDeepStrictEqual(called, repeated.called) ? called : undefined,
    second: again?.called.kind === 'value' ? again.state : undefined,
  }
}

/** Returns a fault if the result differs between two runs on the same data. */
export function checkResult({ subject, seen, repeated }: Trials): Fault | undefined {
  if (isDeepStrictEqual(seen.called, repeated.called)) return undefined
  return faults.varies(subject, difference(seen.called, repeated.called))
}

function checkRefusal({ before, called, runs, state }: Observation, { subject }: Trial): Fault | undefined {
  if (runs.some(({ statements }) => statements.some(({ error }) => isMisuse(error)))) {
    return faults.ended(subject)
  }
  if (called === undefined || called.kind === 'value') return undefined
  const why = called.kind === 'refused' ? `${called.reason.code}, ${called.reason.message}` : called.kind
  if (called.kind === 'refused' && unserializableCodes.has(called.reason.code)) return faults.unplain(subject, why)
  if (isDeepStrictEqual(state, before)) return faults.refused(subject, why)
  return faults.left(subject, 'When it is refused', difference(before, state))
}

/** Returns a fault if the result arrives as another value than it was returned. */
function checkValue({ called, runs }: Observation, subject: Subject): Fault | undefined {
  const returned = runs[0]?.end?.result
  if (called?.kind !== 'value' || isDeepStrictEqual(called.value, returned)) return undefined
  return faults.unplain(subject, `returned ${show(returned)}, arrived as ${show(called.value)}`)
}

function isMisuse(error: unknown): boolean {
  return typeof error === 'object' && error !== null && Reflect.get(error, 'code') === misused
}
