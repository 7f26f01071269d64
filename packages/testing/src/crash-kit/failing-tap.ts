import { timers } from '@verdict/runtime'
import type { CrashPoint } from './crash-point.ts'
import { type Example, isDeferred } from './example.ts'
import type { OperationRun, Tap } from './operation-run.ts'
import { refuseMissing, standInName } from './stand-ins.ts'
import { untilBlocked } from './waiting.ts'

/** The longest time for which the failure of a statement is held back. */
export const maxHoldMs = 1_000

/**
 * Returns a tap that injects the failure of a crash point into the first run of the operation.
 * @param restart replaces the instance, while the run waits
 */
export function failingTap(test: Example, point: CrashPoint, restart: () => Promise<void>): Tap {
  const { kind, fail, isRolledBack, stopsAfterCall } = point
  const runs: OperationRun[] = []
  let exampleKey: string | undefined
  return {
    runs,
    fail,
    watches(operation, jobKey) {
      if (operation !== test.call.operation || (jobKey !== undefined) !== isDeferred(test)) return false
      exampleKey ??= jobKey
      return jobKey === exampleKey
    },
    refuse: (called, operation) => refuseMissing(test, called, standInName(operation)),
    async reach(moment) {
      if (runs.length > 1) return
      if (moment === 'failing') await holdFailure(runs)
      if (moment === 'after call 1' && stopsAfterCall) await restart()
      if (moment === 'returned' && kind === 'deferred' && isRolledBack)
        throw new Error('The crash kit has rolled this attempt back.')
    },
  }
}

/** Holds a failure back while the operation goes on, so that one that does not await the statement returns first. */
async function holdFailure(runs: readonly OperationRun[]): Promise<void> {
  const [run] = runs
  const endsAtMs = timers.nowMs() + maxHoldMs
  const isOver = (): boolean => run?.end !== undefined || timers.nowMs() > endsAtMs
  const hasOtherStatements = (): boolean => (run?.statements.filter(({ hasEnded }) => !hasEnded).length ?? 0) > 1
  await untilBlocked(runs, isOver, hasOtherStatements)
}
