import type { CallKey, GroupId } from '@verdict/protocol'
import type { CallQueue, DueCalls } from '../../core/job-types.ts'
import type { DueJobs, Poll } from './worker.ts'

/** The jobs that an instance may run (rule R32). */
export interface Runnable {
  readonly operations: readonly string[]
  readonly groups: readonly GroupId[]
}

export function isRunnable({ operation, group }: CallQueue, { operations, groups }: Runnable): boolean {
  return groups.includes(group) && operations.includes(operation)
}

/** The first waiting job and the first interrupted job of each queue that an instance may run. */
export function headsOf({ queues = [] }: DueCalls, runnable: Runnable): readonly CallKey[] {
  return queues
    .filter((queue) => isRunnable(queue, runnable))
    .flatMap(({ first, interrupted }) => [first, interrupted].flatMap((job) => job?.key ?? []))
}

/**
 * Converts what a store has found into the due jobs of each operation.
 * @param running the jobs that this instance is running. One that has outlasted its lease looks interrupted to the
 *   store.
 */
export function readPoll(found: DueCalls, runnable: Runnable, running: ReadonlySet<CallKey>): Poll {
  const { queues, count, hasInterrupted, isEmpty } = found
  if (queues === undefined) {
    // The store does not report which operation has the jobs, so each operation tries a claim.
    const any: DueJobs = { count, interrupted: hasInterrupted ? 'suspect' : undefined }
    return { isEmpty, due: new Map(count > 0 || hasInterrupted ? runnable.operations.map((name) => [name, any]) : []) }
  }
  const due = new Map<string, DueJobs>()
  let nextDueInMs = Infinity
  for (const queue of queues.filter((one) => isRunnable(one, runnable))) {
    const { operation, first, interrupted } = queue
    if (first !== undefined && first.dueForMs < 0) nextDueInMs = Math.min(nextDueInMs, -first.dueForMs)
    const isInterrupted = interrupted !== undefined && !running.has(interrupted.key)
    if (queue.count === 0 && !isInterrupted) continue
    const before = due.get(operation)
    const isSuspect = before?.interrupted === 'suspect' || (isInterrupted && interrupted.tries > 1)
    due.set(operation, {
      count: queue.count + (before?.count ?? 0),
      interrupted: isSuspect ? 'suspect' : isInterrupted ? 'interrupted' : before?.interrupted,
    })
  }
  return { due, isEmpty, nextDueInMs }
}
