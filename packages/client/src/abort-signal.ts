import type { Clock } from '@verdict/runtime'

/** A signal that aborts when any of its source signals does. `dispose` detaches it from them. */
export interface CombinedSignal {
  readonly signal: AbortSignal
  readonly dispose: () => void
}

/**
 * The callbacks of each source signal. They share one event listener, which is never removed, because
 * `addEventListener` compares each new listener with all existing ones.
 */
const abortCallbacks = new WeakMap<AbortSignal, Set<() => void>>()

function onAbort(signal: AbortSignal, end: () => void): void {
  const existing = abortCallbacks.get(signal)
  if (existing !== undefined) {
    existing.add(end)
    return
  }
  const callbacks = new Set([end])
  abortCallbacks.set(signal, callbacks)
  signal.addEventListener('abort', () => {
    for (const callback of callbacks) callback()
  })
}

/**
 * Returns a signal that aborts when any of the given signals does, with the same reason. `AbortSignal.any` does this
 * too, but retains memory on each source signal until the next full garbage collection. That adds up to hundreds of
 * megabytes for a signal that lives as long as the client and is combined thousands of times a second.
 */
export function anySignal(...given: readonly (AbortSignal | undefined)[]): CombinedSignal {
  const signals = given.filter((signal) => signal !== undefined)
  const controller = new AbortController()
  const dispose = (): void => {
    for (const signal of signals) abortCallbacks.get(signal)?.delete(end)
  }
  const end = (): void => {
    dispose()
    controller.abort(signals.find(({ aborted }) => aborted)?.reason)
  }
  for (const signal of signals) onAbort(signal, end)
  if (signals.some(({ aborted }) => aborted)) end()
  return { signal: controller.signal, dispose }
}

/** Returns a signal that aborts `delayMs` after the given one, with the same reason. */
export function delayedSignal(clock: Clock, source: AbortSignal, delayMs: number): CombinedSignal {
  const controller = new AbortController()
  let timer: ReturnType<Clock['after']> | undefined
  const begin = (): void => {
    timer = clock.after(delayMs, () => controller.abort(source.reason))
  }
  if (source.aborted) begin()
  else onAbort(source, begin)
  const dispose = (): void => {
    abortCallbacks.get(source)?.delete(begin)
    timer?.cancel()
  }
  return { signal: controller.signal, dispose }
}

/** Resolves with the promise's value, or with undefined if the signal is aborted first. */
export async function raceAbort<T>(signal: AbortSignal, promise: Promise<T>): Promise<T | undefined> {
  const { promise: ended, resolve } = Promise.withResolvers<undefined>()
  const end = (): void => resolve(undefined)
  signal.addEventListener('abort', end)
  if (signal.aborted) end()
  promise.catch(() => undefined)
  try {
    return await Promise.race([ended, promise])
  } finally {
    signal.removeEventListener('abort', end)
  }
}

/** Resolves after `waitMs`, or as soon as the signal is aborted. */
export function pause(clock: Clock, waitMs: number, signal: AbortSignal | undefined): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      timer.cancel()
      signal?.removeEventListener('abort', end)
      resolve()
    }
    const timer = clock.after(waitMs, end)
    signal?.addEventListener('abort', end)
    if (signal?.aborted) end()
  })
}
