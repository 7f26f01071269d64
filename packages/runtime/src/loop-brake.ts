import * as timers from './timers.ts'

/** Code that handles an error makes far fewer requests, so it is never delayed. */
const freeRefusals = 100

/** So few take about a millisecond, for which other requests have to wait. */
const refusalsPerPause = 10

/** The pauses grow so slowly that they hardly delay a loop over many rows. An endless loop soon uses little CPU. */
const pauseMsPerRefusal = 0.0001

/**
 * Slows down code that repeats a request after every error, although the request can no longer succeed. If each
 * refusal came at once, such a loop would never let the event loop run.
 */
export class LoopBrake {
  #refusals = 0

  /** Counts a refusal, and returns the pause that must precede it, if any. */
  pause(): Promise<void> | undefined {
    this.#refusals += 1
    if (this.#refusals < freeRefusals || this.#refusals % refusalsPerPause !== 0) return undefined
    return new Promise((resolve) => timers.setTimeout(resolve, this.#refusals * pauseMsPerRefusal))
  }
}
