import { setTimeout as sleep } from 'node:timers/promises'

/** How long a step may take that is not timed, such as the start of a server on a busy machine. */
export const patienceMs = 90_000

/** Waits for a condition, and returns whether it came true in time. */
export async function until(
  condition: () => boolean | Promise<boolean>,
  withinMs = patienceMs,
  pollMs = 200,
): Promise<boolean> {
  const endMs = performance.now() + withinMs
  while (!(await condition())) {
    if (performance.now() >= endMs) return false
    await sleep(pollMs)
  }
  return true
}
