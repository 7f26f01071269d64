// Times of calls and schedules are stored in UTC, whatever the session's time zone, because local time repeats an hour
// when daylight saving time ends.

/** SQL: the time of the server. */
export const now = 'utc_timestamp(6)'

/** SQL: a stored time in milliseconds since 1970. */
export function msOf(time: string): string {
  return `timestampdiff(microsecond, '1970-01-01', ${time}) div 1000`
}

/** Formats a time as an SQL timestamp in UTC. */
export function timestamp(time: Date): string {
  return time.toISOString().replace('T', ' ').replace('Z', '')
}
