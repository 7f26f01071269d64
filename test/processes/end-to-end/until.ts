import { setTimeout as sleep } from 'node:timers/promises'

const pollMs = 5
const maxPollMs = 200
const share = 5 // a slow check, such as one of all traces, is repeated so that checking takes a fifth of the time
const patienceMs = 150_000 // well below the test's timeout, so that a failure shows its reason

/** Polls until there is a result. @throws Error if there is none in time. */
export async function until<T>(
  look: () => T | Promise<T>,
  withinMs = patienceMs,
): Promise<Exclude<T, undefined | false>> {
  const endsAtMs = performance.now() + withinMs
  for (let nowMs = performance.now(); nowMs < endsAtMs; nowMs = performance.now()) {
    const found = await look()
    if (found !== undefined && found !== false) return found as Exclude<T, undefined | false>
    const tookMs = performance.now() - nowMs
    await sleep(Math.min(Math.max(pollMs, (share - 1) * tookMs), maxPollMs))
  }
  throw new Error(`Not seen within ${withinMs / 1000} s: ${look.toString()}`)
}
