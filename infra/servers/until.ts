import { setTimeout as sleep } from 'node:timers/promises'

/** How long a step may take that is not timed, such as the start of a server on a busy machine. */
export const patienceMs = 90_000

const longestWaitMs = 150_000 // well below a test's timeout, so that a failure shows its reason
const minPollMs = 5
const maxPollMs = 200
const share = 5 // a slow check, such as one of all traces, is repeated so that checking takes a fifth of the time

type Found<T> = Exclude<T, undefined | false>

/**
 * Polls until there is a result other than undefined and false.
 * @param pollMs - The pause between two checks. By default, it grows with the time that a check takes.
 * @throws Error if there is no result in time.
 */
export async function until<T>(
  look: () => T | Promise<T>,
  withinMs = longestWaitMs,
  pollMs?: number,
): Promise<Found<T>> {
  const found = await poll(look, withinMs, pollMs)
  if (found === undefined) throw new Error(`Not seen within ${withinMs / 1000} s: ${look.toString()}`)
  return found
}

/** Waits for a condition, and returns whether it came true in time. */
export async function comesTrue(
  condition: () => boolean | Promise<boolean>,
  withinMs = patienceMs,
  pollMs = maxPollMs,
): Promise<boolean> {
  return (await poll(condition, withinMs, pollMs)) ?? false
}

async function poll<T>(look: () => T | Promise<T>, withinMs: number, pollMs?: number): Promise<Found<T> | undefined> {
  const endMs = performance.now() + withinMs
  for (;;) {
    const startMs = performance.now()
    const found = await look()
    if (found !== undefined && found !== false) return found as Found<T>
    const nowMs = performance.now()
    if (nowMs >= endMs) return undefined
    await sleep(pollMs ?? Math.min(Math.max(minPollMs, (share - 1) * (nowMs - startMs)), maxPollMs))
  }
}
