// Times of calls and schedules are stored in UTC, whatever the time zone of the session is: an hour of the autumn
// exists twice elsewhere.

/** SQL: the time of the server. */
export const now = 'utc_timestamp(6)'

/** SQL: a stored time in milliseconds since 1970. */
export function msOf(time: string): string {
  return `timestampdiff(microsecond, '1970-01-01', ${time}) div 1000`
}

/** A time as the server takes it. */
export function timestamp(time: Date): string {
  return time.toISOString().replace('T', ' ').replace('Z', '')
}
