import { createHash } from 'node:crypto'
import type { KeyClaim } from '@verdict/participant'
import { attempt } from '@verdict/sql'
import type { Connection } from '../connection/connection.ts'
import type { FoundKey } from './key-table.ts'

/**
 * The claim of a branch on an idempotency key (rule K2). It is a named lock of the branch's session, so it takes no
 * read view, and outlasts a restart of the transaction. Resetting or closing the session releases it.
 */
export class KeyLock {
  readonly #connection: Connection
  readonly #name: string
  #isReleased = false

  constructor(connection: Connection, hash: string) {
    this.#connection = connection
    // All databases of a server share the names of locks, which have at most 64 characters.
    this.#name = `verdict-key_${createHash('sha256').update(connection.database).update(hash).digest('hex').slice(0, 48)}`
  }

  /**
   * Takes the lock before it looks for the row, because the previous holder writes the row before it releases the lock.
   * @param hasEnded whether the session may belong to another branch by now
   */
  async claim(find: () => Promise<FoundKey>, hasEnded: () => boolean): Promise<KeyClaim> {
    if (hasEnded()) throw new Error(endedEarly)
    const text = 'select get_lock(?, 0) as isHeld limit 1' // the limit overrides `sql_select_limit`
    const [lock] = await this.#connection.query<{ isHeld: number | null }>(text, [this.#name])
    const found = await find()
    if (hasEnded()) throw new Error(endedEarly)
    if (found === undefined && lock?.isHeld === 1) return { kind: 'claimed' }
    await this.release()
    return found ?? { kind: 'busy' }
  }

  /** Releases the lock ahead of the session's reset, which is not awaited, so that a retry finds the key free. */
  async release(): Promise<void> {
    if (this.#isReleased) return
    this.#isReleased = true
    await attempt(this.#connection.query('do release_lock(?)', [this.#name]))
  }
}

const endedEarly = 'The transaction ended before its idempotency key was claimed.'
