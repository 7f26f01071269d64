import { warnOnce } from '@verdict/protocol/internal'
import { timers } from '@verdict/runtime'
import type { Connection } from '../connection/connection.ts'
import { isServerError } from '../connection/server-error.ts'
import { queryOf } from '../server/server-settings.ts'
import { addQueueIndex, createQueueIndexConcurrently, missingQueueIndex, readQueueIndex } from './queue-index.ts'

const buildLock = 7_236_182_005 // an arbitrary number; the instance that holds this advisory lock builds the index

const retryMs = 60_000 // a build reads the whole table, so a failing one must not be repeated at every poll

/**
 * The settings of the session that builds the index. A waiting build blocks no writer, but it keeps VACUUM off the
 * table, so the wait is limited.
 */
export const buildSettings: Readonly<Record<string, string>> = {
  default_transaction_read_only: 'off',
  default_transaction_isolation: 'read committed',
  lock_timeout: '10min',
  statement_timeout: '0',
}

/** Creates the index if that is possible immediately. Otherwise `IndexBuilder` creates it later. */
export async function addIndexIfQuick(connection: Connection): Promise<void> {
  await connection.command(addQueueIndex).catch((error: unknown) => {
    if (!isServerError(error)) throw error
  })
}

/** Knows whether the index `call_queue` can be used, and builds it in the background if it is missing or invalid. */
export class IndexBuilder {
  readonly #connect: () => Promise<Connection>
  #isValid = false
  #isStopped = false
  #nextBuildAt = 0
  #connection: Connection | undefined

  /** @param connect opens a session with `buildSettings` */
  constructor(connect: () => Promise<Connection>) {
    this.#connect = connect
  }

  /** The result of the last `check`. */
  get isValid(): boolean {
    return this.#isValid
  }

  /**
   * Reads whether the index can be used, and starts to build it if not. It does not wait for the build.
   * @throws what the database throws
   */
  async check(connection: Connection): Promise<boolean> {
    const state = await readQueueIndex(queryOf(connection))
    this.#isValid = state?.isValid === true
    if (state === undefined || state.isValid) return this.#isValid
    if (!state.isOwner) warn(`The role ${connection.role} may not create it.`)
    else if (!state.isConcurrentSafe)
      warn('Update PostgreSQL to 14.4 or later first, because it cannot build the index safely.')
    else if (timers.nowMs() >= this.#nextBuildAt) void this.#build()
    return false
  }

  /** Closes the session of a running build. The server may still complete that build. */
  stop(): void {
    this.#isStopped = true
    this.#connection?.destroy()
  }

  /** Never rejects. */
  async #build(): Promise<void> {
    this.#nextBuildAt = Number.POSITIVE_INFINITY
    try {
      this.#connection = await this.#connect()
      if (!this.#isStopped) await buildOn(this.#connection)
    } catch (error) {
      const why = error instanceof Error ? error.message : String(error)
      if (!this.#isStopped) warn(`Building it failed (${why}), and is retried every minute.`)
    } finally {
      this.#connection?.destroy()
      this.#connection = undefined
      this.#nextBuildAt = timers.nowMs() + retryMs
    }
  }
}

const selectBuilds = `select from pg_stat_progress_create_index join pg_locks using (pid)
  where datname = current_database() and relation = 'verdict.call'::regclass`

async function buildOn(connection: Connection): Promise<void> {
  // Waiting for this lock would be a deadlock, because a concurrent build waits for every older statement to end.
  const { rowCount } = await connection.query({ text: `select where pg_try_advisory_lock(${buildLock})` })
  if (rowCount === 0) return
  // An index is also invalid while an administrator is building it, and must not be dropped then.
  if ((await connection.query({ text: selectBuilds })).rowCount !== 0) return
  const state = await readQueueIndex(queryOf(connection))
  if (state === undefined || state.isValid) return
  const [drop, create] = createQueueIndexConcurrently
  if (state.exists) await connection.command(drop)
  await connection.command(create)
}

function warn(cause: string): void {
  warnOnce(missingQueueIndex(cause), { code: 'VERDICT_INDEX_MISSING' })
}
