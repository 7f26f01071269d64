import type { BranchKey, BranchNote } from '@verdict/participant'
import type { ParticipantName } from '@verdict/protocol'
import { BoundedMap, processClock, sleep } from '@verdict/runtime/internal'
import { endTimeoutMs, within } from '@verdict/sql'
import type { Connection } from '../connection/connection.ts'
import { errorNumber, errorNumbers } from '../connection/server-error.ts'
import { operations } from '../tracing.ts'

// MariaDB ties a prepared transaction to the session that prepared it. Another session gets XAER_NOTA while that one
// lives. If the session is reset, or the transaction is ended in the moment in which the session closes, the server
// reports success, and keeps the rows locked until it restarts. So the session is neither reset nor reused before the
// outcome, and it holds a lock under the name of the transaction: if that lock has no owner, the session has ended.

const killPauseMs = 50
// How long to wait after a session has closed, before another session ends its prepared transaction. About one
// transaction in a thousand is not detached at once.
const detachDelayMs = 250

const maxNames = 10_000 // the names of older branches are read from the server

const maxRows = 1_000 // a branch is usually prepared for milliseconds, and older rows are read from the server

/** What the list of prepared branches needs of a journal row. */
interface KnownRow extends BranchKey, Pick<BranchNote, 'trace'> {
  readonly history: string
}

interface Tied {
  readonly connection: Connection
  isEnding: boolean
}

/** The prepared branches of a participant, and the sessions of this instance to which MariaDB ties them. */
export class PreparedBranches {
  readonly participant: ParticipantName
  readonly #release: (connection: Connection) => void
  readonly #tied = new Map<string, Tied>()
  /** The names of branches that this instance has prepared, which spares a search when they end. */
  readonly #names = new BoundedMap<string, string>(maxNames)
  /** The latest rows that this instance has written for a vote, by the name of their XA transaction. */
  readonly #rows = new BoundedMap<string, { readonly order: number; readonly row: KnownRow }>(maxRows)
  #rowCount = 0

  /** @param release takes the session of a branch back */
  constructor(participant: ParticipantName, release: (connection: Connection) => void) {
    this.participant = participant
    this.#release = release
  }

  noteRow(xa: string, { id, digest, token, trace }: BranchNote, history: string): void {
    this.#rows.set(xa, { order: ++this.#rowCount, row: { id, digest, token, history, ...(trace && { trace }) } })
  }

  /** The rows of these transactions, the oldest first. Undefined unless this instance remembers all of them. */
  rowsOf(names: ReadonlySet<string>): readonly KnownRow[] | undefined {
    const known = [...names].flatMap((xa) => this.#rows.get(xa) ?? [])
    if (known.length < names.size) return undefined
    return known.toSorted((one, other) => one.order - other.order).map(({ row }) => row)
  }

  noteName(key: BranchKey, xa: string): void {
    this.#names.set(textOf(key), xa)
  }

  /**
   * The name of a branch that this instance has prepared. It is returned only once, so a retry looks the branch up at
   * the server.
   */
  takeName(key: BranchKey): string | undefined {
    const name = this.#names.get(textOf(key))
    this.#names.delete(textOf(key))
    return name
  }

  /** Reserves the session of a prepared branch until the branch ends or the connection closes. */
  tie(xa: string, connection: Connection): void {
    this.#tied.set(xa, { connection, isEnding: false })
    connection.onClose(() => this.#free(xa, connection))
  }

  /**
   * Ends a prepared transaction. Returns `false` if that is being done already, and `unproven` if MariaDB may have
   * reported success falsely.
   * @throws what the database throws, including XAER_NOTA
   */
  async end(connection: Connection, xa: string, end: 'commit' | 'rollback'): Promise<boolean | 'unproven'> {
    const tied = this.#tied.get(xa)
    if (tied?.isEnding) return false
    const command = `xa ${end} '${xa}'`
    // After a switchover the outcome belongs on the new primary.
    if (tied !== undefined && tied.connection.history !== connection.history) tied.connection.destroy()
    if (tied !== undefined && !tied.connection.lost) {
      await this.#endTied(xa, tied, command, operations[end])
      return true
    }
    if (connection.kind === 'MariaDB') await untie(connection, xa)
    await connection.query(command, [], operations[end])
    return connection.kind === 'MySQL' || 'unproven'
  }

  async #endTied(
    xa: string,
    tied: Tied,
    command: string,
    operation: (typeof operations)['commit' | 'rollback'],
  ): Promise<void> {
    const { connection } = tied
    tied.isEnding = true
    try {
      await within(endTimeoutMs, connection, () => connection.query(command, [], operation))
    } catch (error) {
      tied.isEnding = false
      // An operator has ended it manually, or the server is read-only and the retry may reach another. After any other
      // error it is still tied to its session.
      if (errorNumber(error) === errorNumbers.unknownBranch || connection.foundReadOnly) connection.destroy()
      throw error
    }
    connection.reset()
    this.#free(xa, connection)
  }

  #free(xa: string, connection: Connection): void {
    if (this.#tied.get(xa)?.connection !== connection) return
    this.#tied.delete(xa)
    this.#release(connection)
  }
}

function textOf({ id, digest, token }: BranchKey): string {
  return `${id} ${digest} ${token}`
}

/**
 * Ends the session to which a transaction is tied, which may be that of another instance, and waits until the
 * transaction can be ended by others.
 */
async function untie(connection: Connection, xa: string): Promise<void> {
  for (;;) {
    const owner = await ownerOf(connection, xa)
    if (owner !== null) await connection.query(`kill connection ${owner}`).catch(unlessGone)
    await sleep(processClock, owner === null ? detachDelayMs : killPauseMs)
    if (owner === null) return
  }
}

/**
 * The id of the session that runs an XA transaction, or to which MariaDB ties it. That session holds a lock with the
 * name of the transaction.
 */
export async function ownerOf(connection: Connection, xa: string): Promise<number | null> {
  const [found] = await connection.query<{ owner: number | null }>('select is_used_lock(?) as owner', [xa])
  return found?.owner ?? null
}

function unlessGone(error: unknown): void {
  if (errorNumber(error) !== errorNumbers.unknownSession) throw error
}
