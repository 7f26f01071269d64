import { ReadBudget, type SessionPools, type SessionWait } from '@verdict/sql'
import type { Connection } from '../connection/connection.ts'
import { errorNumber, errorNumbers } from '../connection/server-error.ts'
import { type ServerKind, stallsToListLocks } from '../server/server-kind.ts'
import { type BlockedSession, groupByWaiter, readAtNextTick } from './mariadb-waits.ts'
import { MysqlWaits } from './mysql-waits.ts'

/** Whether the server has a list of its lock waits that may be read many times a second. */
export async function showsLockWaits(connection: Connection): Promise<boolean> {
  if (connection.kind === 'MariaDB') return true
  const [server] = await connection.query<{ version: string; isOn: number }>(
    'select version() as version, @@performance_schema as isOn',
  )
  return server?.isOn === 1 && !stallsToListLocks(server.version)
}

/**
 * Reads the lock waits of a server. Once the server has refused that for lack of a privilege, it is not asked again,
 * and lock timeouts end deadlocks.
 */
export class ServerWaits {
  readonly budget: ReadBudget = new ReadBudget()
  readonly #kind: ServerKind
  readonly #sessions: SessionPools<Connection>
  readonly #mysql = new MysqlWaits()
  #tick: Promise<readonly BlockedSession[]> | undefined
  #isDenied = false

  constructor(kind: ServerKind, sessions: SessionPools<Connection>) {
    this.#kind = kind
    this.#sessions = sessions
  }

  /** The waits of these sessions, and possibly of others. They are not older than the call. */
  async read(waiters: readonly number[]): Promise<readonly SessionWait[]> {
    if (this.#kind === 'MySQL')
      return await this.#ask((connection) => this.budget.spend(() => this.#mysql.read(connection, waiters)))
    await this.#tick // which may have passed at the server already
    return groupByWaiter(await this.atNextTick())
  }

  /** All waits of a MariaDB server. Callers share one read, because it occupies a session until the tick. */
  atNextTick(): Promise<readonly BlockedSession[]> {
    this.#tick ??= this.#ask((connection) => readAtNextTick(connection, this.budget)).finally(() => {
      this.#tick = undefined
    })
    return this.#tick
  }

  async #ask<T>(read: (connection: Connection) => Promise<readonly T[]>): Promise<readonly T[]> {
    await this.budget.pause()
    try {
      return this.#isDenied ? [] : await this.#sessions.readWaits(read)
    } catch (error) {
      const number = errorNumber(error)
      if (number !== errorNumbers.tableAccessDenied && number !== errorNumbers.globalAccessDenied) throw error
      this.#isDenied = true
      return []
    }
  }
}
