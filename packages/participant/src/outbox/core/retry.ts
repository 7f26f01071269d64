import { hash } from 'node:crypto'
import { type Reason, reasonCodes } from '@verdict/protocol'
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

/** The largest part of a pause that is cut off, so that jobs which have failed together do not return together. */
const maxJitterShare = 0.75

/** With this limit, the default attempts still take about 13 hours. */
const maxJitterMs = 120_000

/** A serializable job is retried this often without the ordinary pause, because the winner of a conflict ends soon. */
const quickRetries = 4

const quickPauseMs = 20

/** From this attempt on, a serializable job that loses a conflict runs alone the next time. */
const attemptsBeforeExclusive = 2

/** A slower job never runs alone, because each other branch of the service would wait for it. */
const maxExclusiveMs = 1_000

/** Whether an attempt has lost against another transaction, without having waited for a timeout. */
export function isLostConflict({ code, retryable }: Reason): boolean {
  return retryable && (code === reasonCodes.notSerializable || code === reasonCodes.deadlock)
}

/** Whether the attempt after a lost conflict gets the exclusive lock (rule R40). */
export function runsAloneAfter(attempt: number, durationMs: number): boolean {
  return attempt >= attemptsBeforeExclusive && durationMs < maxExclusiveMs
}

/**
 * Decides what becomes of a job after an unsuccessful attempt (rule R30).
 * @param key chooses the jitter of the pause. Without it there is none.
 * @param attempt the number of that attempt, from 1
 */
export function stateAfter(
  result: Exclude<AttemptResult, { kind: 'done' }>,
  key: string | undefined,
  attempt: number,
  attempts: number = defaultAttempts,
  isSerializable = false,
): CallState {
  const { kind, reason } = result
  if (kind === 'failed' && result.isMisuse) return { state: 'failed', reason }
  if (kind === 'refused' || attempt >= attempts) return { state: 'failed', reason }
  const quick = isSerializable && isLostConflict(reason) ? quickRetries : 0
  if (attempt <= quick) return { state: 'waiting', pauseMs: quickPauseMs, reason }
  return {
    state: 'waiting',
    pauseMs: key === undefined ? fullPauseMs(attempt - quick) : pauseAfter(key, attempt - quick, attempts - quick),
    reason,
  }
}

/** Lengthens the pause of a job that is retried, if its operation has asked for that. */
export function withPauseOfAtLeast(next: CallState, pauseMs: number): CallState {
  return next.state === 'waiting' && pauseMs > next.pauseMs ? { ...next, pauseMs } : next
}

/** The last pause makes up for the jitter of the others, so that few attempts still outlast a short outage. */
function pauseAfter(key: string, attempt: number, attempts: number): number {
  let pauseMs = fullPauseMs(attempt)
  if (attempt < attempts - 1) return pauseMs - jitterMs(key, attempt)
  for (let earlier = 1; earlier < attempt && pauseMs < longestPauseMs; earlier += 1) pauseMs += jitterMs(key, earlier)
  return pauseMs
}

function fullPauseMs(attempt: number): number {
  return backoffMs(firstPauseMs, attempt - 1, longestPauseMs)
}

/** A hash takes the place of a random number, which keeps the function pure. */
function jitterMs(key: string, attempt: number): number {
  const fraction = hash('sha256', `${key} ${attempt}`, 'buffer').readUInt32BE() / 2 ** 32
  return Math.round(fraction * Math.min(fullPauseMs(attempt) * maxJitterShare, maxJitterMs))
}
