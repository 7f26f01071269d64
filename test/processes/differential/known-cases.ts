// The documented cases in which Verdict does worse than a pool. Each needs both its shape and its message, so that a
// new case fails the test. Add one only together with its row in the manual.

import { contains, everyStep, type Program } from './programs.ts'

interface KnownCase {
  readonly hasShape: (program: Program) => boolean
  readonly message: RegExp
}

/** The wrong commits that only cause a warning: docs/reference/queries.md#wrong-results-that-do-not-abort. */
const onlyWarned: Readonly<Record<string, KnownCase>> = {
  "a client sets its session to the pool's level, after the operation has chosen another one": {
    hasShape: ({ setup, branchLevel = setup.poolLevel, strands }) =>
      branchLevel !== setup.poolLevel &&
      everyStep(strands.flat()).some(({ kind, level }) => kind === 'defaults' && level === setup.poolLevel),
    message: /inside the branch asks for the isolation serializable|has set the isolation level of its session/,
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

function matches(cases: Readonly<Record<string, KnownCase>>, program: Program, messages: readonly string[]): boolean {
  return Object.values(cases).some(
    ({ hasShape, message }) => hasShape(program) && messages.some((one) => message.test(one)),
  )
}

/** Whether a program may commit a wrong value that it has read or computed. That needs the warning of a known case. */
export function mayCommitWrongly(program: Program, warnings: readonly string[]): boolean {
  return matches(onlyWarned, program, warnings)
}
