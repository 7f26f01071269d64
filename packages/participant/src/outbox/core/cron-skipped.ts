import { hash } from 'node:crypto'
import type { ScheduleRow } from '../../core/job-types.ts'
import { isTooLate, type Period, type Schedule, type ScheduleMove } from './cron.ts'
import { CronTimes } from './cron-times.ts'

// The times that a schedule has skipped (rule R33). A clock that is ahead moves the row of a schedule into the future.
// The row cannot be set back afterwards, because a clock that was corrected looks the same as a clock that has fallen
// behind, and times would run twice. So a second row lists the periods that the first row has skipped. No time in them
// has run, so it is safe to run one when the clock returns there. The `lastMs` of the second row is the last such time.

/** Limit on the periods in the row. Each downtime adds one, and only those since the clock went wrong are needed. */
const maxPeriods = 16

/**
 * The name of the second row. An operation's name cannot start with a parenthesis, and the hash keeps the name within
 * the length that stores accept.
 */
export function skippedRowName(operation: string): string {
  return `(skipped ${hash('sha256', operation).slice(0, 16)})`
}

/** Returns the row with one more period. */
export function addPeriod(row: ScheduleRow | undefined, period: Period): ScheduleRow {
  const periods = [...periodsOf(row), period].slice(-maxPeriods)
  return { text: periods.map((one) => one.join('..')).join(' '), lastMs: row?.lastMs ?? 0 }
}

/** Whether the schedule has skipped this instant. */
export function wasSkipped(row: ScheduleRow | undefined, atMs: number): boolean {
  return periodsOf(row).some(([afterMs, beforeMs]) => afterMs < atMs && atMs < beforeMs)
}

/**
 * Decides whether a skipped time is due. Call it only while the first row is ahead of both clocks.
 * @param doneMs the last skipped time that any group has run
 */
export function planSkippedMove(
  { text, missed }: Schedule,
  row: ScheduleRow | undefined,
  nowMs: number,
  doneMs: number = -Infinity,
): ScheduleMove | undefined {
  const dueMs = new CronTimes(text).newest(nowMs)
  if (row === undefined || dueMs === undefined || !wasSkipped(row, dueMs)) return undefined
  if (dueMs <= Math.max(row.lastMs, doneMs) || isTooLate(missed, dueMs, nowMs)) return undefined
  return { to: { text: row.text, lastMs: dueMs }, dueMs }
}

function periodsOf(row: ScheduleRow | undefined): readonly Period[] {
  const found = row?.text.matchAll(/(-?\d+)\.\.(-?\d+)/g) ?? []
  return [...found].map(([, afterMs, beforeMs]) => [Number(afterMs), Number(beforeMs)])
}
