import type { PoolDifference, Savepoint, SharedSession } from '@verdict/sql'
import { anySetting, mayChooseTenant, namesChangedBy } from './setting-changes.ts'
import { functionsIn, onlyChangesSettings, setConfig } from './statement.ts'

const lastingAfterLocal: PoolDifference = {
  problem:
    'A transaction of the database library made a local setting, and then may have changed that setting for its session. In a Verdict transaction the wrong one of these values can remain. At worst, a query reads or changes the rows of another tenant.',
  remedy: 'Use only local settings in that transaction, and change the session before or after it.',
}

const replacedByClient: PoolDifference = {
  problem:
    "A transaction made a local setting or role with pool.query, and a checked-out client then changed it for its session. In a Verdict transaction they share one connection, so later queries have the client's value. At worst, they read or change the rows of another tenant.",
  remedy: 'Use SET LOCAL in a transaction of that client.',
}

/** A statement of the application that is about to be sent. */
export interface PendingStatement {
  readonly text: string
  readonly values: readonly unknown[] | undefined
  readonly client: object | undefined
  /** The open inner transaction of that client. */
  readonly transaction: Savepoint | undefined
  /** The client in whose turn it is sent. */
  readonly turnOf: object | undefined
}

/** Finds out how long each change of a setting lasts, and passes it to the check of overlapping clients. */
export class SettingScopes {
  readonly #shared: SharedSession
  /** The names of the settings that were made for the session, and for each inner transaction. */
  readonly #lasting = new Set<string>()
  readonly #local = new WeakMap<Savepoint, ReadonlySet<string>>()
  /** The names of the local settings that the transaction has made without a client. */
  readonly #ofTransaction = new Set<string>()

  constructor(shared: SharedSession) {
    this.#shared = shared
  }

  /** Handles a statement that got the settings of another client. That is harmless while it sets up its own. */
  noteForeign({ text, client }: PendingStatement, source?: string): void {
    if (!this.#shared.isHook(client) && !setsConstants(text, source)) this.#shared.doubtSettings()
  }

  /** @param source the source of the functions that the statement calls, if these make the change */
  note({ text, values, client, turnOf, transaction }: PendingStatement, source?: string): void {
    const { local, lasting, reset } = source ? namesChangedBy(source) : namesChangedBy(text, values)
    if (![...local, ...lasting, ...reset].some(mayChooseTenant)) return
    this.#checkReplaced(client === undefined ? local : undefined, [...lasting, ...reset])
    for (const name of transaction ? lasting : [...local, ...lasting]) this.#lasting.add(name)
    if (transaction === undefined) {
      const constant = setsConstants(text, source) || this.#shared.isHook(client) ? [text, values] : undefined
      this.#shared.noteSetting(turnOf, { constant, isReset: local.length + lasting.length === 0 })
      return
    }
    // Unless the session has a value, RESET only ends a local setting.
    const outlasting = [...lasting, ...reset.filter((name) => mayInclude(this.#lasting, name))]
    const locals = new Set([...(this.#local.get(transaction) ?? []), ...local.filter(mayChooseTenant)])
    this.#local.set(transaction, locals)
    if (outlasting.some((name) => mayInclude(locals, name))) this.#shared.doubtSettings(lastingAfterLocal)
    this.#shared.noteSetting(turnOf, { localTo: outlasting.length === 0 ? client : undefined })
  }

  /** @param own the local settings of a statement without a client. Undefined if a client has sent it. */
  #checkReplaced(own: readonly string[] | undefined, changed: readonly string[]): void {
    const replaced = changed.filter((name) => this.#ofTransaction.delete(name))
    for (const name of own?.filter(mayChooseTenant) ?? []) this.#ofTransaction.add(name)
    if (own === undefined && replaced.some((name) => name !== anySetting)) this.#shared.reportLater(replacedByClient)
  }
}

/** Whether a statement, or its one function, only changes settings and does not depend on their present values. */
function setsConstants(text: string, source: string | undefined): boolean {
  const bare = text.replaceAll(/'[^']*'/g, '')
  if (/\bcurrent_\w/i.test(bare)) return false
  if (source === undefined) return onlyChangesSettings(text)
  return (
    /^\s*select\s+[\w."]+\([^()]*\)[\s;]*$/i.test(bare) &&
    !/(?<![.\w])(?:current_\w+|from|insert|update)\b/i.test(source) &&
    functionsIn(source).every((name) => name === setConfig)
  )
}

function mayInclude(names: ReadonlySet<string>, name: string): boolean {
  return name === anySetting ? names.size > 0 : names.has(name) || names.has(anySetting)
}
