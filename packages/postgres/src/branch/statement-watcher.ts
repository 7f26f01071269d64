import { ResourceRefusal, type StatementHooks } from '@verdict/participant'
import type { Reason } from '@verdict/protocol'
import type { Connection } from '../connection/connection.ts'
import { cachedByText } from './cached-by-text.ts'
import { firstWord, readsNothing } from './statement.ts'

/** SET CONSTRAINTS runs deferred triggers, and checks unique keys against the commits of others. */
const usesData = cachedByText((text): boolean => {
  const command = firstWord(text)
  if (command === 'set' && /\bconstraints\b/i.test(text)) return true
  return command === 'lock' || (command !== 'close' && !readsNothing(text))
})

/** Calls the hooks with which a branch waits for earlier commits and reports its own statements (rule R38). */
export class StatementWatcher {
  /** Set if a statement has failed because its wait did. */
  refusal: Reason | undefined
  readonly #connection: Connection
  readonly #hooks: StatementHooks

  constructor(connection: Connection, hooks: StatementHooks) {
    this.#connection = connection
    this.#hooks = hooks
  }

  /** Must precede Verdict's own queries about the statement too, because they would take the read view. */
  before(text: string): void {
    if (usesData(text)) this.beforeRead()
  }

  /** Delays whatever is sent next, if the branch has to wait. On a lost connection, it fails at once instead. */
  beforeRead(): void {
    if (this.#connection.lost) return
    const wait = this.#hooks.beforeStatement()
    if (wait !== undefined) this.#connection.holdUntil(wait)
  }

  /** Calls `send` at once, and reports the end of the statement. */
  async report<T>(text: string, send: () => Promise<T>): Promise<T> {
    try {
      return await send()
    } catch (error) {
      if (error instanceof ResourceRefusal) this.refusal = error.reason
      throw error
    } finally {
      if (usesData(text)) this.#hooks.afterStatement()
    }
  }
}
