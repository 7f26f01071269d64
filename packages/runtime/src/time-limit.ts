import { clearTimeout, setTimeout } from './timers.ts'
import type { Clock } from './world.ts'

/** Real timers, for code that has no world. Unlike those of `systemClock`, they keep the process alive. */
export const processClock: Pick<Clock, 'after'> = {
  after(delayMs, run) {
    const timer = setTimeout(run, delayMs)
    return { cancel: () => clearTimeout(timer) }
  },
}

const stepMs = 50

/**
 * Like `processClock`, but a blocked event loop adds at most one short step. Use it only to decide that a start is
 * worth a message, and never for a limit that other processes rely on.
 */
export const responsiveClock: Pick<Clock, 'after'> = {
  after(delayMs, run) {
    let leftMs = delayMs
    const wait = (): ReturnType<typeof setTimeout> => setTimeout(step, Math.min(leftMs, stepMs))
    let timer = wait()
    function step(): void {
      leftMs -= stepMs
      if (leftMs > 0) timer = wait()
      else run()
    }
    return { cancel: () => clearTimeout(timer) }
  },
}

/** Resolves after this time. */
export function sleep(clock: Pick<Clock, 'after'>, ms: number): Promise<void> {
  return new Promise((resolve) => clock.after(ms, resolve))
}

/**
 * Starts `work` and returns its result. If that takes longer than `limitMs`, it returns or throws what `onTimeout`
 * does, by default undefined. The work is not cancelled, and its later result is ignored.
 */
export function withTimeLimit<T, Late = undefined>(
  clock: Pick<Clock, 'after'>,
  limitMs: number,
  work: () => Promise<T>,
  onTimeout?: () => Late,
): Promise<T | NoInfer<Late>> {
  const late = Promise.withResolvers<T | Late>()
  const timer = clock.after(limitMs, () => {
    try {
      late.resolve(onTimeout?.() as Late)
    } catch (error) {
      late.reject(error)
    }
  })
  const cancel = (): void => timer.cancel()
  try {
    const result = Promise.race([work(), late.promise])
    result.then(cancel, cancel)
    return result
  } catch (error) {
    cancel()
    return Promise.reject(error)
  }
}
