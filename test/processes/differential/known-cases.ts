// The documented cases in which Verdict does worse than a pool or an earlier release. Each needs both its shape and its
// message, so that a new case fails the test. Add one only together with its row in the manual.

import { contains, everyStep, levelsIn, type Program } from './programs.ts'

interface KnownCase {
  readonly hasShape: (program: Program) => boolean
  readonly message: RegExp
}

/** The wrong commits under `startService`: docs/reference/queries.md#wrong-results-that-do-not-abort. */
const onlyWarned: Readonly<Record<string, KnownCase>> = {
  "a client sets its session to the pool's level, after the operation has chosen another one": {
    hasShape: ({ setup, branchLevel = setup.poolLevel, strands }) =>
      branchLevel !== setup.poolLevel &&
      everyStep(strands.flat()).some(({ kind, level }) => kind === 'defaults' && level === setup.poolLevel),
    message: /inside the branch asks for the isolation serializable|has set the isolation level of its session/,
  },
  'a guest asks for another level than an inner transaction, before its first query': {
    hasShape: ({ strands }) =>
      everyStep(strands.flat()).some(({ level, steps }) => level !== undefined && contains(steps, ['pool'])),
    message: /^An inner transaction has named an isolation level\. Before its first query/,
  },
  'the pool repeats the query of a client that has its own settings': {
    hasShape: ({ strands }) =>
      everyStep(strands.flat()).some(
        ({ kind, steps }) =>
          kind === 'setLocal' && steps.some((inner) => inner.kind === 'pool' && contains(inner.steps, ['lookup'])),
      ),
    message: /^Two clients sent the same query/,
  },
}

const logsBesideTransaction = ({ setup, strands }: Program): boolean =>
  setup.layers.includes('unawaited-log') && contains(strands.flat(), ['transaction', 'manual', 'own'])

/** The hook that sets the tenant runs before all wrappers of a checkout. */
function setsBeforeReset({ setup: { layers }, hasHooks }: Program): boolean {
  const at = layers.indexOf('reset-all')
  return at >= 0 && (hasHooks || layers.slice(0, at).some((one) => one === 'one-set' || one === 'two-sets'))
}

/** Up to 0.5.0, a branch skipped the wrappers of its pool: docs/operate/upgrading.md#compatibility. */
const causedByWrappers: Readonly<Record<string, KnownCase>> = {
  'on MySQL, a log entry keeps an old read view alive': {
    hasShape: (program) => logsBesideTransaction(program) && levelsIn(program).includes('repeatable read'),
    message: /it gets the read view from the first read of the branch/,
  },
  'on MySQL, a log entry fixes the isolation level before the code changes it': {
    hasShape: (program) => logsBesideTransaction(program) && new Set(levelsIn(program)).size > 1,
    message: /Code asks for the isolation/,
  },
  "on PostgreSQL, a checkout's RESET ALL cannot undo its SET while another client is in use": {
    hasShape: (program) => setsBeforeReset(program) && contains(program.strands.flat(), ['pool']),
    message: /^TransactionAborted: .*Code used the pool while another client had changed settings/,
  },
}

function matches(cases: Readonly<Record<string, KnownCase>>, program: Program, messages: readonly string[]): boolean {
  return Object.values(cases).some(
    ({ hasShape, message }) => hasShape(program) && messages.some((one) => message.test(one)),
  )
}

/**
 * Whether a program may commit a wrong value that it has read or computed. That needs a warning, and under
 * `startService` also a known case.
 */
export function mayCommitWrongly(program: Program, warnings: readonly string[], isOfService: boolean): boolean {
  return isOfService ? matches(onlyWarned, program, warnings) : warnings.length > 0
}

/** Whether a wrapper's statement explains this refusal, or one of these warnings. */
export function isCausedByWrapper(program: Program, messages: readonly string[]): boolean {
  return matches(causedByWrappers, program, messages)
}
