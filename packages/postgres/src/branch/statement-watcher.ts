import { ResourceRefusal, type StatementHooks } from '@verdict/participant'
import type { Reason } from '@verdict/protocol'
import type { Connection } from '../connection/connection.ts'
import { sqlStates } from '../connection/error-reason.ts'
import { sqlState } from '../connection/server-error.ts'
import { cachedByText } from './cached-by-text.ts'
import { maxSettingsLength, token } from './setting-changes.ts'
import { firstWord, readsNothing } from './statement.ts'

/** Commands that lock existing rows only with one of the clauses below. Any other command counts as a lock. */
const plainCommand = /^(?:select|insert|with|values|table|explain|declare|copy|fetch|move|notify)$/
const lockingClause = /\b(?:update|delete|merge|for\s+(?:key\s+)?share|on\s+conflict)\b|;\s*[^\s;]/i

/** What the text of a statement shows. The server knows more about the functions that it calls. */
const accessOf = cachedByText((text): 'none' | 'plain' | 'locking' => {
  const command = firstWord(text) ?? 'select' // only a query begins with a parenthesis
  if (command === 'close' || (command !== 'lock' && readsNothing(text))) return 'none'
  if (!plainCommand.test(command)) return 'locking'
  const bare = text.length > maxSettingsLength ? text : text.replaceAll(token, (found) => (found === ';' ? found : ' '))
  return lockingClause.test(bare) ? 'locking' : 'plain'
})

/** These errors reveal the commit of another transaction, as a lock does. */
const conflicts: ReadonlySet<string | undefined> = new Set([sqlStates.uniqueViolation, sqlStates.exclusionViolation])

/** Calls the hooks with which a branch waits for earlier commits and reports its own locks (rule R38). */
export class StatementWatcher {
  /** Set if a statement has failed because its wait did. */
  refusal: Reason | undefined
  readonly #connection: Connection
  readonly #hooks: StatementHooks
  /** A cursor locks its rows only when they are fetched. */
  #hasLockingCursor = false

  constructor(connection: Connection, hooks: StatementHooks) {
    this.#connection = connection
    this.#hooks = hooks
  }

  /** Must precede Verdict's own queries about the statement too, because they would take the read view. */
  before(text: string): void {
    if (accessOf(text) !== 'none') this.beforeRead()
  }

  /** Delays whatever is sent next, if the branch has to wait. */
  beforeRead(): void {
    const wait = this.#hooks.beforeStatement()
    if (wait !== undefined) this.#connection.holdUntil(wait)
  }

  /** Calls `send` at once, and reports the end of the statement. `send` calls `noteLock` if a function may lock. */
  async report<T>(text: string, send: (noteLock: () => void) => Promise<T>): Promise<T> {
    const access = accessOf(text)
    let mayHaveLocked = access === 'locking'
    try {
      return await send(() => {
        mayHaveLocked = true
      })
    } catch (error) {
      mayHaveLocked ||= conflicts.has(sqlState(error))
      if (error instanceof ResourceRefusal) this.refusal = error.reason
      throw error
    } finally {
      const command = firstWord(text)
      if (command === 'declare') this.#hasLockingCursor ||= mayHaveLocked
      if (command === 'fetch' || command === 'move') mayHaveLocked ||= this.#hasLockingCursor
      if (mayHaveLocked || access !== 'none') this.#hooks.afterStatement(mayHaveLocked)
    }
  }
}
