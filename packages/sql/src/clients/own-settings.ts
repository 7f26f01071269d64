import { isDeepStrictEqual } from 'node:util'

/** The changes that are kept apart for one client. Hooks make only a few, and more are merged into one. */
export const maxChanges = 64

/** A statement that may have changed settings. Which ones it has changed does not matter. */
export interface SettingChange {
  /** Its text and values, if sending it again has the same effect. */
  readonly constant?: unknown
  /** The client with whose inner transaction it ends. */
  readonly localTo?: object | undefined
  /** Whether it only restores defaults, and so has no effect before other changes. */
  readonly isReset?: boolean
}

interface Changes {
  /** What the client's connection of a pool would have got. */
  own: readonly SettingChange[]
  /** What the session of the branch has got from this client and those that overlap it. */
  seen: readonly SettingChange[]
}

/**
 * Finds a client that works after an overlapping client has changed a setting, unless both have sent the same constant
 * statements. A client is in use from its first statement. `undefined` stands for a client with only one statement.
 */
export class OwnSettings {
  readonly #clients = new Map<object, Changes>()

  /** The number of changes in memory. */
  get size(): number {
    return [...this.#clients.values()].reduce((sum, { seen }) => sum + seen.length, 0)
  }

  note(sender: object | undefined, change: SettingChange): void {
    this.#enter(sender)
    for (const [client, changes] of this.#clients) {
      if (client === sender) changes.own = append(changes.own, change)
      changes.seen = append(changes.seen, change)
      if (changes.seen.length <= maxChanges) continue
      const merged = { localTo: changes.own.every(({ localTo }) => localTo) ? client : undefined }
      changes.seen = this.areOwn(client) ? [merged] : [{}]
      changes.own = [merged]
    }
  }

  /** Whether the session has the settings that this client would have on its own connection. */
  areOwn(client: object | undefined): boolean {
    if (client === undefined && this.#clients.size === 0) return true
    const { own, seen } = this.#enter(client)
    return own.length === seen.length && own.every((change, at) => isSame(change, seen[at]))
  }

  endTransaction(client: object): void {
    for (const changes of this.#clients.values()) {
      changes.own = changes.own.filter(({ localTo }) => localTo !== client)
      changes.seen = changes.seen.filter(({ localTo }) => localTo !== client)
    }
  }

  leave(client: object): void {
    this.#clients.delete(client)
  }

  #enter(client: object | undefined): Changes {
    const known = client && this.#clients.get(client)
    if (known) return known
    const changes: Changes = { own: [], seen: [] }
    for (const { own } of this.#clients.values()) for (const change of own) changes.seen = append(changes.seen, change)
    if (client) this.#clients.set(client, changes)
    return changes
  }
}

/** Adds a change, and drops those that no longer have an effect. */
function append(changes: readonly SettingChange[], change: SettingChange): readonly SettingChange[] {
  const all = [...changes.filter((earlier) => !isSame(earlier, change)), change]
  while (all[0]?.isReset) all.shift()
  return all
}

function isSame(one: SettingChange, other: SettingChange | undefined): boolean {
  return one === other || (one.constant !== undefined && isDeepStrictEqual(one.constant, other?.constant))
}
