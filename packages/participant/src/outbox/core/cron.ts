import { hash } from 'node:crypto'
import {
  type CallKey,
  type Epoch,
  type GroupId,
  type GroupName,
  groupId,
  makeId,
  makeIncarnation,
  type OwnerName,
  type ParticipantName,
  parseGroupId,
} from '@verdict/protocol'
import type { ScheduleRow } from '../../core/job-types.ts'
import { CronTimes } from './cron-times.ts'

// Schedules (rule R33): which of their times has come, and how their rows move.

/** When an operation is called by a schedule. */
export interface Schedule {
  /** A cron expression and its time zone, as `0 3 * * * UTC`. Other releases of the service can read it in the row. */
  readonly text: string
  /** What to do about times at which no instance was running: run the newest one, or none. */
  readonly missed: 'newest' | 'none'
}

/** The input of one check of a schedule, besides its row. */
export interface ScheduleCheck {
  /** The earlier one of two clocks, that of the store and that of the instance. */
  readonly nowMs: number
  /** The clock of the store. A schedule that is new, or has a new text, counts from here. */
  readonly storeMs: number
  /** With which rows the instance has compared its texts since its start. */
  readonly compared: 'none' | 'of-another-group' | 'of-this-group'
  /** The last time that was handled for any group. Instances may use different groups while one group has no leader. */
  readonly doneMs?: number | undefined
  /** The rows that other groups have for this schedule. */
  readonly others?: readonly ScheduleRow[] | undefined
}

/** What an instance changes about the row of a schedule. */
export interface ScheduleMove {
  readonly to: ScheduleRow
  /** The time that has come: the operation is called for it. */
  readonly dueMs?: number
  /** The period before `dueMs` in which no time was handled, if it contains a scheduled time. */
  readonly skipped?: Period
}

/** The time between two instants, which are not part of it. */
export type Period = readonly [afterMs: number, beforeMs: number]

/**
 * How many failed jobs of a schedule are retained. Each may stand for separate work, such as a day to close. The limit
 * gives an operator a week for a job that runs every minute, and a year for an hourly job.
 */
export const maxFailedTimes = 10_000

/**
 * The number of due jobs of a schedule's operation at which the schedule stops adding runs. A schedule that is this far
 * behind does not catch up while more runs arrive. It is more than four days of an hourly schedule, so a short outage
 * skips nothing.
 */
export const maxWaitingRuns = 100

/** The age at which a time counts as missed. A restart or a failover of the database takes less. */
export const missedAfterMs: number = 5 * 60_000

/** The longest pause between two checks, because timers do not notice when the wall clock is set. */
const longestPauseMs = 60_000

/**
 * Decides what changes about a schedule. Undefined if none of its times has come, and the row has its text.
 * @param row undefined if there is none
 */
export function planMove(
  { text, missed }: Schedule,
  row: ScheduleRow | undefined,
  { nowMs, storeMs, compared, doneMs, others = [] }: ScheduleCheck,
): ScheduleMove | undefined {
  // An instance that changes its group while it runs goes on from where its schedules were.
  const fromMs = (compared === 'of-another-group' ? doneMs : undefined) ?? storeMs
  if (row === undefined) return { to: { text, lastMs: fromMs } }
  const isFirst = compared !== 'of-this-group'
  const current = isFirst ? currentRow(row, others, storeMs) : row
  const lastMs = Math.max(current.lastMs, doneMs ?? -Infinity)
  const isNewText = isFirst && current.text !== text
  const times = isNewText ? parseStoredText(current.text) : new CronTimes(text)
  const newestMs = times?.newest(nowMs) ?? -Infinity
  const isDue = newestMs > lastMs && !isTooLate(missed, newestMs, nowMs)
  // Each instance writes its own text. Otherwise a text that was withdrawn would stay in the row, and the next start
  // would go by its times.
  const to = { text, lastMs: Math.max(lastMs, isDue ? newestMs : lastMs, isNewText ? fromMs : lastMs) }
  if (isDue) {
    const hasSkipped = (times?.newest(newestMs - 1) ?? -Infinity) > lastMs
    return { to, dueMs: newestMs, ...(hasSkipped && { skipped: [lastMs, newestMs] }) }
  }
  return to.text === row.text && to.lastMs === row.lastMs ? undefined : { to }
}

/** Whether the `missed` option of a schedule forbids running this time now. */
export function isTooLate(missed: Schedule['missed'], dueMs: number, nowMs: number): boolean {
  return missed === 'none' && dueMs <= nowMs - missedAfterMs
}

/**
 * Returns the row with the text that applied last. Instances update only the row of the group that they use, so another
 * group may have a later row with another text. A row in the future, such as a paused one, does not show when its text
 * applied.
 */
function currentRow(groupRow: ScheduleRow, others: readonly ScheduleRow[], storeMs: number): ScheduleRow {
  let latest = groupRow
  for (const row of others) if (row.lastMs > latest.lastMs && row.lastMs <= storeMs) latest = row
  return latest.text === groupRow.text ? groupRow : latest
}

/** Parses the text that another release has written. Returns undefined if this release cannot. */
function parseStoredText(text: string): CronTimes | undefined {
  try {
    const times = new CronTimes(text)
    times.next(0) // an unknown time zone throws only when it is used
    return times
  } catch {
    return undefined
  }
}

/** How long an instance may wait before it checks its schedules again, once it has done all that was due. */
export function pauseMs(schedules: Iterable<Schedule>, nowMs: number): number {
  const pauses = [...schedules].map(({ text }) => (new CronTimes(text).next(nowMs) ?? Infinity) - nowMs)
  return Math.min(longestPauseMs, ...pauses)
}

/** Stands for the group of a store that ends with its process: no other environment can have a copy of it. */
export const noGroup: GroupId = groupId('memory' as GroupName, makeIncarnation(new Uint8Array(8)))

/**
 * Chooses the group whose schedule rows an instance uses: the first by name, in its last incarnation. All instances
 * therefore choose the same group.
 * @param groups in the order in which the instance first received a message from them
 */
export function scheduleGroup(groups: Iterable<GroupId>): GroupId | undefined {
  const name = (group: GroupId): GroupName => parseGroupId(group).name
  let chosen: GroupId | undefined
  for (const group of groups) if (chosen === undefined || name(group) <= name(chosen)) chosen = group
  return chosen
}

/**
 * The key of the job that a schedule creates for one of its times. It is the same at each instance. Like other keys it
 * has an id (of no real transaction) and a dot, but the time follows instead of a number.
 */
export function scheduledKey(group: GroupId, participant: ParticipantName, name: string, dueMs: number): CallKey {
  const { name: groupName, incarnation } = parseGroupId(group)
  const parts = {
    group: groupName,
    incarnation,
    epoch: 0 as Epoch,
    owner: 'schedule' as OwnerName,
    mark: 'once',
  } as const
  const id = makeId(parts, hash('sha256', `${participant} ${name} ${dueMs}`, 'buffer'))
  return `${id}.${new Date(dueMs).toISOString()}` as CallKey
}

/**
 * The scheduled time in the key of a job. Undefined for a job that no schedule created, because no number or hash
 * contains a colon.
 */
export function dueTimeOf(key: CallKey): Date | undefined {
  const time = key.slice(key.indexOf('.') + 1)
  return time.includes(':') ? new Date(time) : undefined
}
