import { type Reason, reasonCodes } from '@verdict/protocol'
import type { World } from '@verdict/runtime'
import { backoffMs } from '@verdict/runtime/internal'
import { pause } from './abort-signal.ts'
import { appendToMessage, isTransactionAborted } from './core/errors.ts'
import type { RetryPolicy } from './core/options.ts'

/** Attempts of one transaction. The budget is nearly always spent before, since most attempts wait for a lock. */
export const maxAttempts = 100

/** First pause, in which the holder of a lock usually ends. */
const pauseMs = 50

const maxPauseMs = 2_000

/** The first pause after a deadlock. It is short, because the winner goes on at once and the victim then queues behind it. */
const deadlockPauseMs = 20
/** The longest pause after a deadlock. */
const maxDeadlockPauseMs = 200

const contention: ReadonlySet<string> = new Set([
  reasonCodes.lockTimeout,
  reasonCodes.deadlock,
  reasonCodes.notSerializable,
  reasonCodes.settingChanged,
])

export interface Attempts {
  readonly policy: RetryPolicy
  /** When the budget of all attempts ends, by the world's monotonic clock. */
  readonly endsAtMs: number
  readonly signal: AbortSignal | undefined
  /** Whether the transaction has an idempotency key. It has one attempt then. */
  readonly hasIdempotencyKey: boolean
}

/**
 * Pause before another attempt, or undefined if there is none. `fraction` is a random number from [0, 1), so that transactions that collided once do not
 * collide again.
 */
export function pauseBefore(
  { policy, endsAtMs }: Pick<Attempts, 'policy' | 'endsAtMs'>,
  reason: Reason,
  made: number,
  nowMs: number,
  fraction: number,
): number | undefined {
  const wanted = policy === 'contention' ? contention.has(reason.code) : policy === 'retryable'
  if (!wanted || !reason.retryable || made >= maxAttempts) return undefined
  const [firstMs, mostMs] =
    reason.code === reasonCodes.deadlock ? [deadlockPauseMs, maxDeadlockPauseMs] : [pauseMs, maxPauseMs]
  const waitMs = backoffMs(firstMs, made - 1, mostMs) * (0.5 + fraction)
  // An attempt that begins in the last moment would only hold locks.
  return nowMs + 2 * waitMs < endsAtMs ? waitMs : undefined
}

/** Runs attempts until one is not aborted, or the policy allows no more. `made` counts the attempts before. */
export async function runWithRetries<T>(
  { clock, random }: World,
  attempts: Attempts,
  run: (made: number, hasDeadlocked: boolean) => Promise<T>,
): Promise<T> {
  let hasDeadlocked = false
  for (let made = 0; ; ) {
    try {
      return await run(made, hasDeadlocked)
    } catch (error) {
      made += 1
      // Only an abort proves that nothing took effect. A transaction in doubt may have.
      if (!isTransactionAborted(error) || attempts.signal?.aborted) throw error
      const waitMs = pauseBefore(attempts, error.reason, made, clock.nowMs(), random.fraction())
      if (waitMs === undefined) {
        const { code, retryable } = error.reason
        if (attempts.policy === 'never' && !attempts.hasIdempotencyKey && retryable && contention.has(code))
          appendToMessage(error, "Set the option retry: 'contention' to retry such transactions automatically.")
        throw error
      }
      hasDeadlocked ||= error.reason.code === reasonCodes.deadlock
      await pause(clock, waitMs, attempts.signal)
      if (attempts.signal?.aborted) throw error
    }
  }
}
