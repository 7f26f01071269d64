import { Cron } from 'croner'

/**
 * What croner's `nextRun` and `previousRuns` call. Those two read the clock, though they are given a time and then do
 * not use it. A core may not, and a simulation refuses it. The release of croner is fixed, since these methods are not
 * documented.
 */
interface WithoutClock {
  _nextTarget(after: Date, now: Date): Date | null
  _previousTarget(before: Date, now: Date): Date | null
}

/**
 * The times of a cron expression with its time zone, as `0 3 * * * UTC`. Where an hour is left out, a fixed time such
 * as `30 2 * * *` comes right after it, if the day is not over then. Where one comes twice, a fixed time comes in the
 * first, and `0 * * * *` in both.
 */
export class CronTimes {
  readonly #cron: WithoutClock

  /** @throws Error for a text that this release cannot read */
  constructor(text: string) {
    const end = text.lastIndexOf(' ')
    const options = {
      timezone: text.slice(end + 1),
      mode: '5-part',
      fixedTimeRule: 'no-wildcard',
      sloppyRanges: true, // accepts a step after a single number, as in `0/15`
    } as const
    this.#cron = new Cron(text.slice(0, end), options) as unknown as WithoutClock
  }

  /** The newest time up to this one. */
  newest(nowMs: number): number | undefined {
    const next = new Date(nowMs + 1)
    return this.#cron._previousTarget(next, next)?.getTime()
  }

  /** The first time after this one. */
  next(nowMs: number): number | undefined {
    const now = new Date(nowMs)
    return this.#cron._nextTarget(now, now)?.getTime()
  }
}
