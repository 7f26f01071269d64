import { backoffMs } from '@verdict/runtime/internal'
import type { AttemptResult, CallState } from '../../core/job-types.ts'

// The retry policy of jobs. `../attempt.ts` stores the result in the job's row, and `../worker.ts` claims the job again
// when it is due.

/**
 * The default number of attempts of a job. With the pauses between them they take 13 hours, so an operator is back
 * after a night.
 */
export const defaultAttempts = 25

const firstPauseMs = 1_000

const longestPauseMs = 3_600_000

/**
 * Decides what becomes of a job after an unsuccessful attempt (rule R30).
 * @param attempt the number of that attempt, from 1
 */
export function stateAfter(
  result: Exclude<AttemptResult, { kind: 'done' }>,
  attempt: number,
  attempts: number = defaultAttempts,
): CallState {
  const { kind, reason } = result
  if (kind === 'failed' && result.isMisuse) return { state: 'failed', reason }
  if (kind === 'refused' || attempt >= attempts) return { state: 'failed', reason }
  return { state: 'waiting', pauseMs: backoffMs(firstPauseMs, attempt - 1, longestPauseMs), reason }
}
