import { attempt } from '@verdict/sql'
import { firstWord, functionsIn } from '../branch/statement.ts'
import type { Connection } from '../connection/connection.ts'
import { sqlStates } from '../connection/error-reason.ts'
import { sqlState } from '../connection/server-error.ts'

const duplicateStates: ReadonlySet<unknown> = new Set([sqlStates.uniqueViolation, sqlStates.exclusionViolation])

/** Finds a function of the application that may write. Those of the server and those in C are left out. */
const selectWriter = `select from pg_proc where proname = any($1) and provolatile = 'v' and oid >= 16384 and prolang > 13`

/**
 * Notices whether a serializable call may have met a duplicate key. The server does not count that as a read, so it
 * would not keep a refusal true that rests on it (rule C8).
 */
export class UnguardedReads {
  readonly #functions = new Set<string>()
  #isSuspected = false

  noteStatement(text: string): void {
    this.#isSuspected ||= /\bon\s+conflict\b/i.test(text) || ['do', 'call'].includes(firstWord(text) ?? '')
    for (const name of functionsIn(text)) this.#functions.add(name)
  }

  noteError(error: Error): void {
    this.#isSuspected ||= duplicateStates.has(sqlState(error))
  }

  /** A function may catch the error itself. The transaction must not have failed, and the query is sent at once. */
  async areRuledOut(connection: Connection): Promise<boolean> {
    if (this.#isSuspected || this.#functions.size === 0) return !this.#isSuspected
    const found = await attempt(connection.query({ text: selectWriter, values: [[...this.#functions]] }))
    return !(found instanceof Error) && found.rows.length === 0
  }
}
