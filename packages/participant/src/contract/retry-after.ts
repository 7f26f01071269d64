/** A time as the HTTP header `Retry-After` states it: seconds from now, or a date. */
export type RetryAfter = string | number | Date | null | undefined

/**
 * The longest pause that an operation can ask for. The value usually comes from another system, whose mistake must not
 * hide a call for years.
 */
const maxRequestedPauseMs = 86_400_000

/** Returns the pause until that time. It is 0 if the time has passed or cannot be read. */
export function requestedPauseMs(retryAfter: RetryAfter, wallMs: number): number {
  const pauseMs = readPauseMs(retryAfter, wallMs)
  return pauseMs > 0 ? Math.ceil(Math.min(pauseMs, maxRequestedPauseMs)) : 0
}

/** The oldest of HTTP's three formats of dates, as in `Sun Nov  6 08:49:37 1994`. It means GMT, but does not say so. */
const asctime = /^\w{3} \w{3} [ \d]\d \d\d:\d\d:\d\d \d{4}$/

function readPauseMs(retryAfter: RetryAfter, wallMs: number): number {
  if (retryAfter instanceof Date) return retryAfter.getTime() - wallMs
  if (typeof retryAfter === 'number') return retryAfter * 1_000
  if (typeof retryAfter !== 'string') return 0
  const seconds = Number(retryAfter)
  if (!Number.isNaN(seconds)) return seconds * 1_000
  return Date.parse(asctime.test(retryAfter) ? `${retryAfter} GMT` : retryAfter) - wallMs
}
