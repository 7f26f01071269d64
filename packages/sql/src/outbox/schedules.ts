import type { ScheduleRow, StoredSchedules } from '@verdict/participant'
import type { GroupId } from '@verdict/protocol'

/**
 * A row of the schedule table, with the time of the server. If a participant has no schedule, its query returns one row
 * that has only the time.
 */
export interface SelectedSchedule extends ScheduleRow {
  readonly nowMs: number
  readonly name: string | null
  readonly group: GroupId | ''
}

/**
 * Sorts the rows of a participant into those of this group, those of other groups, and those without a group, which
 * have the last time that was done.
 */
export function groupSchedules(selected: readonly SelectedSchedule[], group: GroupId): StoredSchedules {
  const rows = new Map<string, ScheduleRow>()
  const doneMs = new Map<string, number>()
  const others = new Map<string, ScheduleRow[]>()
  for (const { name, group: rowGroup, text, lastMs } of selected) {
    if (name === null) continue
    if (rowGroup === '') doneMs.set(name, lastMs)
    else if (rowGroup === group) rows.set(name, { text, lastMs })
    else others.set(name, [...(others.get(name) ?? []), { text, lastMs }])
  }
  return { nowMs: selected[0]?.nowMs ?? 0, rows, doneMs, others }
}
