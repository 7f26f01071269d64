import { timers } from '@verdict/runtime'
import { processClock, sleep, withTimeLimit } from '@verdict/runtime/internal'
import type { OperationRun } from './operation-run.ts'

/** Time limit for anything that only a busy machine delays. */
export const patienceMs = 10_000

const blockedMs = 50 // a run without progress for so long is waiting; if not, the kit only misses a fault
export const pollMs = 5

/** @throws Error if the work takes longer than `patienceMs` */
export async function awaitPatiently(what: string, work: () => Promise<unknown>): Promise<void> {
  await withTimeLimit(processClock, patienceMs, work, () => {
    throw new Error(`${what} did not finish within ${patienceMs} ms.`)
  })
}

/** Waits until `isOver`, or until the runs make no progress although they are not `isBusy`. */
export async function untilBlocked(
  runs: readonly OperationRun[],
  isOver: () => boolean,
  isBusy: () => boolean,
): Promise<void> {
  const progress = (): string => runs.map(({ statements }) => statements.map(({ hasEnded }) => hasEnded)).join(' ')
  let seen = progress()
  let sinceMs = timers.nowMs()
  while (!isOver() && timers.nowMs() - sinceMs < blockedMs) {
    await sleep(processClock, pollMs)
    const now = progress()
    if (now !== seen || isBusy()) [seen, sinceMs] = [now, timers.nowMs()]
  }
}

/** Waits for the reply of a second run, or until that run waits for a lock. */
export async function answeredOrBlocked(runs: readonly OperationRun[], answered: Promise<unknown>): Promise<void> {
  let isAnswered = false
  void Promise.allSettled([answered]).then(() => {
    isAnswered = true
  })
  await untilBlocked(
    runs,
    () => isAnswered,
    () => runs.length < 2,
  )
}
