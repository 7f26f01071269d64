// On a pool, a local setting outside of a transaction ends with its statement. In a branch it would last until the
// outcome. That is what a callback or an operation expects, as in any transaction, but a route also runs on the pool.
import type { JoinedPart } from '@verdict/context'
import type { PoolDifference, SharedSession } from '@verdict/sql'
import type { Connection } from '../connection/connection.ts'
import type { FunctionFacts } from './functions.ts'
import { findChanged } from './local-settings.ts'
import { mayChooseTenant, type SettingChanges, settingChangesIn } from './setting-changes.ts'

const besideJoin: PoolDifference = {
  problem:
    'A route sent a statement while a verdict.join beside it had made a local setting. In a Verdict transaction both use one connection, so the statement would see that setting. At worst, it reads or changes the rows of another tenant.',
  remedy: 'Await that verdict.join before the next statement.',
}

/** Keeps the local settings of a called route from the statements that would not see them on a pool. */
export class LingeringSettings {
  readonly #connection: Connection
  readonly #shared: SharedSession
  /** The part whose local settings the session has. */
  #owner: JoinedPart | undefined
  /**
   * The refusal of a setting. A function has made it by then, so code that catches it must not read under that setting.
   */
  #left: Error | undefined

  constructor(connection: Connection, shared: SharedSession) {
    this.#connection = connection
    this.#shared = shared
  }

  /** @throws BranchMisuseError if a statement of this part would get the settings of another one */
  checkPart(part: JoinedPart | undefined): void {
    if (this.#left) throw this.#left
    if (this.#owner !== undefined && this.#owner !== part) this.#shared.check(besideJoin)
  }

  /** Records the changes that a part has made outside of inner transactions. */
  noteInPart(part: JoinedPart, changes: SettingChanges): void {
    if (lingeringName(changes) !== undefined) this.#owner = part
  }

  /** The settings of a part have been restored. */
  endPart(part: JoinedPart): void {
    if (this.#owner === part) this.#owner = undefined
  }

  /**
   * Checks the changes that a route makes outside of `verdict.join` and inner transactions.
   * @throws BranchMisuseError if they would linger
   */
  check(subject: string, changes: SettingChanges): void {
    const name = lingeringName(changes)
    if (name === undefined) return
    this.#left = this.#shared.report({
      problem: `${subject} sets ${name} locally in a route. On a pool that setting ends with the statement, but in a Verdict transaction all later statements would see it, which can defeat row-level security.`,
      remedy:
        'Send the statement in verdict.join or in an inner transaction, together with the queries that need the setting.',
    })
    throw this.#left
  }

  /**
   * The same for the functions of the last statement. The values are read from the server, because a function may
   * restore a setting itself.
   */
  async checkFunctions({ settings, setters }: FunctionFacts): Promise<void> {
    const found = Object.entries(setters).map(([name, source]) => [name, settingChangesIn(source)] as const)
    if (found.every(([, changes]) => lingeringName(changes) === undefined)) return
    const changed = await findChanged(this.#connection, settings ?? {})
    if (changed === undefined) return // the statement has failed, and its settings with it
    for (const [name, changes] of found) {
      const local = changes.local.filter((setting) => changed.includes(setting))
      this.check(`The SQL function ${name}`, { ...changes, local })
    }
  }
}

function lingeringName({ local, isComplete, isLocal }: SettingChanges): string | undefined {
  return local.find(mayChooseTenant) ?? (isLocal && !isComplete ? 'a setting with a computed name' : undefined)
}
