import type { ScheduleChange, ScheduleRow, ScheduleStore, StoredSchedules } from '@verdict/participant'
import type { GroupId } from '@verdict/protocol'
import { decode, encode } from '../codec.ts'
import type { Change, Environment } from '../environment.ts'
import type { DeferredCalls } from './jobs.ts'

/**
 * The schedules of a store. One process owns the store, so a schedule whose rows are being written is marked in memory.
 */
export class LmdbScheduleStore implements ScheduleStore {
  readonly acceptsAnyName = true
  readonly #environment: Environment
  readonly #calls: DeferredCalls
  readonly #wallMs: () => number
  readonly #moving = new Set<string>()

  constructor(environment: Environment, calls: DeferredCalls, wallMs: () => number) {
    this.#environment = environment
    this.#calls = calls
    this.#wallMs = wallMs
  }

  async read(group: GroupId): ReturnType<ScheduleStore['read']> {
    const all = [...this.#environment.range('schedule')]
    const rows = all.map(({ key, value }) => [key, decode(value) as ScheduleRow] as const)
    return { nowMs: this.#wallMs(), ...selectSchedules(rows, group) }
  }

  async move(change: ScheduleChange): Promise<boolean> {
    const { group, name, due } = change
    const rows = this.#moving.has(name) ? undefined : movedRows(change, (key) => this.#find(key))
    if (rows === undefined) return false
    this.#moving.add(name)
    try {
      const isNew = due !== undefined && this.#environment.get('call', due.call.key) === undefined
      const changes = [
        ...rows.map(([key, row]): Change => ({ space: 'schedule', key, value: encode(row) })),
        ...this.#calls.added(isNew ? [due.call] : [], { group }),
        ...(due ? this.#calls.withoutOldFailures(due) : []),
      ]
      await this.#environment.write(changes)
      this.#calls.written(changes)
      return true
    } finally {
      this.#moving.delete(name)
    }
  }

  #find(key: string): ScheduleRow | undefined {
    const found = this.#environment.get('schedule', key)
    return found && (decode(found) as ScheduleRow)
  }
}

/**
 * The rows that a change of a schedule writes, by their keys. Undefined if its row is not as it was read, or another
 * group has handled that time.
 */
export function movedRows(
  { group, name, from, to, due }: ScheduleChange,
  find: (key: string) => ScheduleRow | undefined,
): readonly (readonly [key: string, row: ScheduleRow])[] | undefined {
  const row = find(rowKey(group, name))
  const common = find(rowKey(anyGroup, name))
  if (row?.text !== from?.text || row?.lastMs !== from?.lastMs) return undefined
  const groupRow = [rowKey(group, name), to] as const
  if (common !== undefined && due === undefined) return [groupRow]
  const lastMs = due?.atMs ?? to.lastMs
  return common !== undefined && common.lastMs >= lastMs
    ? undefined
    : [groupRow, [rowKey(anyGroup, name), { text: '', lastMs }]]
}

/** Stands for the group in the row that stores the last time that any group has handled. */
const anyGroup = ''

/**
 * Sorts the rows into those of a group, those of other groups, and the last times that any group has handled.
 * @param all by group and name, with a blank between them
 */
export function selectSchedules(
  all: readonly (readonly [key: string, row: ScheduleRow])[],
  group: GroupId,
): Omit<StoredSchedules, 'nowMs'> {
  const rows = new Map<string, ScheduleRow>()
  const doneMs = new Map<string, number>()
  const others = new Map<string, ScheduleRow[]>()
  for (const [key, row] of all) {
    const name = key.slice(key.indexOf(' ') + 1)
    if (key === rowKey(group, name)) rows.set(name, row)
    else if (key === rowKey(anyGroup, name)) doneMs.set(name, row.lastMs)
    else others.set(name, [...(others.get(name) ?? []), row])
  }
  return { rows, doneMs, others }
}

function rowKey(group: GroupId | typeof anyGroup, name: string): string {
  return `${group} ${name}`
}
