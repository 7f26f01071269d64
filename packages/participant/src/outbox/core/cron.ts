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
  /** What is done about times at which no instance was running: the newest one is made up for, or none. */
  readonly missed: 'newest' | 'none'
}

/** When an instance looks at a schedule, and what it knows besides the row. */
export interface ScheduleLook {
  /** The earlier one of two clocks, that of the store and that of the instance. */
  readonly nowMs: number
  /** The clock of the store. A schedule that is new, or has a new text, counts from here. */
  readonly storeMs: number
  /** With which rows the instance has compared its texts since its start. */
  readonly compared: 'none' | 'of-another-group' | 'of-this-group'
  /** The last time that was done for any group: instances may go by different groups while one of these has no leader. */
  readonly doneMs?: number | undefined
}

/** What an instance changes about the row of a schedule. */
export interface ScheduleMove {
  readonly to: ScheduleRow
  /** The time that has come: the operation is called for it. */
  readonly dueMs?: number
}

/**
 * Failed calls that a schedule leaves. Each may stand for work of its own, as a day to close, so an operator has a week for a job of each minute, and a year
 * for one of each hour.
 */
export const maxFailedTimes = 10_000

/** The age at which a time counts as missed. A restart or a failover of the database takes less. */
const missedAfterMs = 5 * 60_000

/** The longest pause between two looks: wall clocks may be set, and timers do not notice. */
const longestPauseMs = 60_000

/**
 * Decides what changes about a schedule. Undefined if none of its times has come, and the row has its text.
 * @param row undefined if there is none
 */
export function planMove(
  { text, missed }: Schedule,
  row: ScheduleRow | undefined,
  { nowMs, storeMs, compared, doneMs }: ScheduleLook,
): ScheduleMove | undefined {
  // An instance that changes its group while it runs goes on from where its schedules were.
  const fromMs = (compared === 'of-another-group' ? doneMs : undefined) ?? storeMs
  if (row === undefined) return { to: { text, lastMs: fromMs } }
  const isFirst = compared !== 'of-this-group'
  const lastMs = Math.max(row.lastMs, doneMs ?? -Infinity)
  const isNewText = isFirst && row.text !== text
  const newestMs = (isNewText ? newestOfOther(row.text, nowMs) : new CronTimes(text).newest(nowMs)) ?? -Infinity
  const isDue = newestMs > lastMs && (missed === 'newest' || newestMs > nowMs - missedAfterMs)
  // Each instance writes its own text. Otherwise a text that was withdrawn would stay in the row, and the next start would go by its times.
  const to = { text, lastMs: Math.max(lastMs, isDue ? newestMs : lastMs, isNewText ? fromMs : lastMs) }
  if (isDue) return { to, dueMs: newestMs }
  return to.text === row.text && to.lastMs === row.lastMs ? undefined : { to }
}

/** The newest time of another release's text. One that cannot be read has none. */
function newestOfOther(text: string, nowMs: number): number | undefined {
  try {
    return new CronTimes(text).newest(nowMs)
  } catch {
    return undefined
  }
}

/** How long an instance may wait before it looks at its schedules again, once it has done all that was due. */
export function pauseMs(schedules: Iterable<Schedule>, nowMs: number): number {
  const pauses = [...schedules].map(({ text }) => (new CronTimes(text).next(nowMs) ?? Infinity) - nowMs)
  return Math.min(longestPauseMs, ...pauses)
}

/** Stands for the group of a store that ends with its process: no other environment can have a copy of it. */
export const noGroup: GroupId = groupId('memory' as GroupName, makeIncarnation(new Uint8Array(8)))

/**
 * Chooses the group whose schedules an instance looks at: the first one by name. Of several incarnations the last counts. So all instances choose the same.
 * @param heard in the order in which the instance has first received something from them
 */
export function scheduleGroup(heard: Iterable<GroupId>): GroupId | undefined {
  const name = (group: GroupId): GroupName => parseGroupId(group).name
  let chosen: GroupId | undefined
  for (const group of heard) if (chosen === undefined || name(group) <= name(chosen)) chosen = group
  return chosen
}

/**
 * The key of the call that a schedule makes for one of its times. It has the form of other keys: an id, though no transaction has it, a dot, and the
 * time where a deferred call has its number. It is the same at each instance.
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

/** The time for which a schedule makes a call. Undefined for any other call: no number or hash has a colon. */
export function dueTimeOf(key: CallKey): Date | undefined {
  const time = key.slice(key.indexOf('.') + 1)
  return time.includes(':') ? new Date(time) : undefined
}
