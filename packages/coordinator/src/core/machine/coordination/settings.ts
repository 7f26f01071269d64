import type { Key, Payload, Resolution, Revision } from '@verdict/protocol'
import type { StateSpace } from '@verdict/raft'
import { type ReadableSpace, StoredValue } from '../stored-value.ts'

/** The value of a setting, with the revision of its last change. */
export interface Setting {
  readonly value: Payload
  readonly revision: Revision
  /**
   * The author of the change and the reason, if that is known. Nothing may depend on it, because the stores that
   * earlier releases wrote lack it.
   */
  readonly changed?: Resolution
}

/** Settings in one coordinator group. They are meant for configuration, and every state image contains all of them. */
export const maxSettings = 100_000

/** The values of all settings in one coordinator group. */
export const maxSettingsBytes: number = 64 * 1024 * 1024

interface Totals {
  readonly settings: number
  readonly bytes: number
}

const prefix = 'value/'

const stored = new StoredValue<Setting, [Key]>((key) => `${prefix}${key}`)

const storedTotals = new StoredValue<Totals>(() => 'coordination/settings')

export function settingAt(space: ReadableSpace, key: Key): Setting | undefined {
  const found = stored.get(space, key)
  return found && { ...found, value: new Uint8Array(found.value) as Payload }
}

/** Keys with a value, from behind `after`. */
export function settingKeys(space: ReadableSpace, limit: number, after: Key | undefined): readonly Key[] {
  return space.list(prefix, limit, after && stored.keyOf(after)).map(([key]) => key.slice(prefix.length) as Key)
}

/** The totals of a group after these changes. */
export function totalsWith(space: ReadableSpace, changes: readonly Change[]): Totals {
  const totals = storedTotals.get(space) ?? { settings: 0, bytes: 0 }
  return changes.reduce((sum, { key, value }) => {
    const before = settingAt(space, key)?.value
    return {
      settings: sum.settings + (value === undefined ? 0 : 1) - (before === undefined ? 0 : 1),
      bytes: sum.bytes + (value?.length ?? 0) - (before?.length ?? 0),
    }
  }, totals)
}

/** A new value of a key, or its deletion. Each key occurs once. */
export interface Change {
  readonly key: Key
  readonly value: Payload | undefined
}

/** @param changed the author of these changes, and the reason */
export function changeSettings(
  space: StateSpace,
  changes: readonly Change[],
  revision: Revision,
  changed?: Resolution,
): void {
  storedTotals.put(space, totalsWith(space, changes))
  for (const { key, value } of changes) {
    if (value === undefined) stored.delete(space, key)
    else stored.put(space, { value, revision, ...(changed && { changed }) }, key)
  }
}
