import type { StoreFinding } from '@verdict/protocol'
import { warnOnce } from '@verdict/protocol/internal'
import { timers } from '@verdict/runtime'
import { type Connector, describeFault, type Fault } from '@verdict/sql'
import type { Connection } from '../connection/connection.ts'
import { errorNumber, errorNumbers, isServerError, withoutInput } from '../connection/server-error.ts'
import { addQueueIndex, createQueueIndex, queueIndex } from '../journal/schema.ts'

// An online index build needs an exclusive lock on the table for a moment, at its start and at its end. It does not get
// that lock while any transaction has changed the table, even a prepared one whose session has ended, so it cannot miss
// the rows of a branch. However, other statements queue behind a build that is waiting for the lock. The build
// therefore gives up after a second, and only one instance at a time tries it.

/**
 * How long `start` waits for the build. Until then the instance runs no calls, so its own attempts cannot be in the
 * way.
 */
const startWaitMs = 2_000

/**
 * The pause after a failed build doubles between these limits, because each failure may have delayed writers by a
 * second.
 */
const firstPauseMs = 5_000
const longestPauseMs = 600_000

/**
 * Lock timeouts before the log reports the missing index. The first ones are usual while branches are being recovered.
 */
const quietFailures = 3

/**
 * How long searches do without the index before they try it again. Another instance or an administrator may have added
 * it.
 */
const recheckMs = 10_000

const missingIndex: Fault = {
  what: `The table verdict_call lacks the index ${queueIndex}. Deferred calls still run, but many due calls of one operation slow down the others.`,
  cure: `Run these statements as a user with the INDEX privilege, and repeat them after a lock timeout: set lock_wait_timeout = 1, innodb_lock_wait_timeout = 1; ${createQueueIndex};`,
}

/** Adds the queue index to a table of an earlier release, and lets searches do without the index until it exists. */
export class QueueIndex {
  readonly #connector: Connector<Connection>
  /**
   * The session of the build. It holds the named lock that keeps other instances from building, also between its
   * attempts.
   */
  #connection: Connection | undefined
  #timer: ReturnType<typeof timers.setTimeout> | undefined
  #isStopped = false
  #failures = 0
  #missingUntilMs = 0

  constructor(connector: Connector<Connection>) {
    this.#connector = connector
  }

  /**
   * Starts to build the index if it is missing. The build continues in the background until it succeeds, is denied, or
   * `stop` is called.
   */
  async start(connection: Connection): Promise<void> {
    if (await hasQueueIndex(connection)) return
    await new Promise<void>((resolve) => {
      const timer = timers.setTimeout(resolve, startWaitMs)
      void this.#upgrade().then(() => {
        timers.clearTimeout(timer)
        resolve()
      })
    })
  }

  /** Runs a search with the index, or without it if the server reports that it is missing. */
  async use<T>(search: (exists: boolean) => Promise<T>): Promise<T> {
    if (timers.nowMs() < this.#missingUntilMs) return await search(false)
    try {
      return await search(true)
    } catch (error) {
      if (errorNumber(error) !== errorNumbers.unknownIndex) throw error
      this.#missingUntilMs = timers.nowMs() + recheckMs
      return await search(false)
    }
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    timers.clearTimeout(this.#timer)
    await this.#disconnect()
  }

  /** Makes one attempt, and schedules the next one if it is needed. Never rejects. */
  async #upgrade(): Promise<void> {
    try {
      if (await this.#build()) {
        this.#missingUntilMs = 0
        return await this.stop()
      }
      await this.#disconnect()
    } catch (error) {
      const isTimeout = errorNumber(error) === errorNumbers.lockTimeout
      if (isServerError(error) && (!isTimeout || this.#failures >= quietFailures))
        warnOnce(`${describeFault(missingIndex)} Verdict could not add the index: ${withoutInput(error)}`, {
          code: 'VERDICT_INDEX_MISSING',
        })
      if (errorNumber(error) === errorNumbers.tableAccessDenied) return await this.stop()
      if (!isTimeout) await this.#disconnect()
    }
    if (this.#isStopped) return
    const pauseMs = Math.min(longestPauseMs, firstPauseMs * 2 ** this.#failures)
    this.#failures += 1
    this.#timer = timers.setTimeout(() => void this.#upgrade(), pauseMs)
  }

  /** Returns whether the index exists now. False if another instance is building it. */
  async #build(): Promise<boolean> {
    this.#connection ??= await this.#connector.open(true)
    const connection = this.#connection
    if (this.#isStopped) return false
    if (await hasQueueIndex(connection)) return true
    const [lock] = await connection.query<{ isMine: number | null }>(
      `select get_lock(concat('verdict-index_', crc32(database())), 0) as isMine`,
    )
    if (lock?.isMine !== 1) return false
    // MariaDB waits for a prepared transaction without a session inside InnoDB, while it already blocks all others.
    // That wait need not start at all.
    const rowWaitS = connection.kind === 'MariaDB' ? 0 : 1
    await connection.query(`set lock_wait_timeout = 1, innodb_lock_wait_timeout = ${rowWaitS}`)
    try {
      await connection.query(createQueueIndex)
    } catch (error) {
      if (await hasQueueIndex(connection)) return true // Another session has added it in the meantime.
      if (errorNumber(error) !== errorNumbers.tableAccessDenied) throw error
      await connection.query(addQueueIndex)
    }
    return true
  }

  async #disconnect(): Promise<void> {
    const connection = this.#connection
    this.#connection = undefined
    await connection?.end()
  }
}

async function hasQueueIndex(connection: Connection): Promise<boolean> {
  try {
    await connection.query(`select 1 from verdict_call force index (${queueIndex}) limit 0`)
    return true
  } catch (error) {
    if (errorNumber(error) === errorNumbers.unknownIndex) return false
    throw error
  }
}

/**
 * Reports a missing queue index to `verdict doctor`. A user who may not read `verdict_call` has no outbox, and needs no
 * index.
 */
export async function findMissingIndex(connection: Connection): Promise<readonly StoreFinding[]> {
  try {
    return (await hasQueueIndex(connection)) ? [] : [{ severity: 'warning', ...missingIndex }]
  } catch (error) {
    if (errorNumber(error) === errorNumbers.tableAccessDenied) return []
    throw error
  }
}
