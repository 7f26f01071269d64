import {
  BranchMisuseError,
  begunTwice,
  isolationLevels,
  rollBackToSavepoint,
  rollBackTransaction,
  type Savepoint,
  type Savepoints,
  type SharedSession,
} from '@verdict/sql'
import type { QueryResult } from '../connection/connection.ts'
import { sqlStates } from '../connection/error-reason.ts'
import { sqlState } from '../connection/server-error.ts'
import { quoted } from '../server/roles.ts'
import type { SavepointCommand } from './statement.ts'

const levelIn = new RegExp(`isolation\\s+level\\s+(${isolationLevels.join('|').replaceAll(' ', '\\s+')})`, 'i')
const readOnly = /\bread\s+only\b/i

/** What subtransactions need from their branch. */
export interface OuterTransaction {
  /** Whether the isolation can still be chosen, since no statement has read anything. */
  isFresh(): boolean
  /** Whether the branch is a snapshot, whose isolation is fixed. */
  isSnapshot(): boolean
  /** Whether all statements so far have succeeded. */
  isIntact(): boolean
  send(text: string): Promise<QueryResult<object>>
}

/** PostgreSQL's result of a command without rows. */
const done = (command: string): QueryResult<object> => ({ rows: [], rowCount: null, command })

/**
 * The transactions and savepoints of libraries on clients of the branch's pool. In the branch all of them are savepoints (see
 * `Savepoints`).
 */
export class Subtransactions {
  readonly #outer: OuterTransaction
  readonly #shared: SharedSession
  readonly #savepoints: Savepoints
  /** Clients whose transaction has not begun. Their statements would not be part of it. */
  readonly #closed = new WeakSet<object>()
  /** The role before a transaction set another one for itself. */
  readonly #roles = new WeakMap<Savepoint, Promise<string>>()

  constructor(outer: OuterTransaction, shared: SharedSession, savepoints: Savepoints) {
    this.#outer = outer
    this.#shared = shared
    this.#savepoints = savepoints
  }

  /** Whether a statement of this client would be committed although its transaction was rolled back. */
  isClosedTo(client: object | undefined): boolean {
    return client !== undefined && (this.#closed.has(client) || this.#shared.isAfterRollback(client))
  }

  /**
   * Handles a transaction command of a client, as on a separate connection. Undefined if the command has no meaning here.
   * @throws BranchMisuseError for a second BEGIN, and for an isolation that the branch does not have
   */
  async run(command: string, text: string, client: object): Promise<QueryResult<object> | undefined> {
    if (command === 'BEGIN' || command === 'START') return this.#begin(text, client)
    const isRollback = command === 'ROLLBACK' || command === 'ABORT'
    const transaction = this.#savepoints.find(client)
    // PostgreSQL accepts a second ROLLBACK, and libraries send one after a failed COMMIT.
    if (
      isRollback &&
      transaction === undefined &&
      (this.#closed.delete(client) || this.#shared.mayRepeatRollback(client))
    ) {
      this.#shared.noteRollback(client)
      return done('ROLLBACK')
    }
    if (transaction === undefined || /\band\s+chain\b/i.test(text)) return undefined
    if (isRollback) return this.#rollBackTo(transaction)
    return command === 'COMMIT' || command === 'END' ? this.#commit(transaction, client) : undefined
  }

  /**
   * Handles a savepoint command of a client. Undefined if the client has not set the savepoint: the server then reports the error.
   * @throws BranchMisuseError if other clients would lose their work
   */
  async runSavepoint(
    { kind, name }: SavepointCommand,
    client: object | undefined,
  ): Promise<QueryResult<object> | undefined> {
    if (kind === 'set') {
      await this.#set(client, name)
      return done('SAVEPOINT')
    }
    const savepoint = this.#savepoints.find(client, name)
    if (savepoint === undefined) return undefined
    if (kind === 'release') {
      await this.#check()
      return this.#send(this.#savepoints.release(savepoint), 'RELEASE')
    }
    return this.#send(rollBackToSavepoint(this.#savepoints, this.#shared, savepoint), 'ROLLBACK')
  }

  /**
   * Ensures that the branch has at least the isolation that `text` requests, if any.
   * @throws BranchMisuseError if it has not, and it is too late to choose
   */
  async isolate(text: string): Promise<void> {
    const requested = levelIn.exec(text)?.[1]?.toLowerCase().replaceAll(/\s+/g, ' ')
    if (requested === undefined || this.#outer.isSnapshot()) return
    const { rows } = await this.#outer.send('show transaction_isolation')
    const [found = ''] = rows.flatMap((row) => Object.values(row).map(String))
    if (isolationLevels.indexOf(found) >= isolationLevels.indexOf(requested)) return
    if (!this.#outer.isFresh()) {
      throw new BranchMisuseError(
        `A transaction inside the branch asks for the isolation ${requested}, but the branch has ${found}, and both are one transaction in the database. Begin the operation with sql.query('set transaction isolation level ${requested}').`,
      )
    }
    const { ids } = this.#savepoints // PostgreSQL does not accept it inside a savepoint
    const commands = [`set transaction isolation level ${requested}`, ...ids.map((id) => `savepoint ${id}`)]
    await this.#send(ids.length === 0 ? commands : [`release savepoint ${ids[0]}`, ...commands], 'SET')
  }

  /** A transaction is about to set a role for itself. The role ends with that transaction, while other settings end with the branch. */
  noteRole(client: object): void {
    const transaction = this.#savepoints.find(client)
    if (transaction === undefined || this.#roles.has(transaction)) return
    const previousRole = this.#outer.send('show role').then(({ rows }) => String(Object.values(rows[0] ?? {})[0]))
    previousRole.catch(() => undefined) // if it fails, the transaction is not committed either
    this.#roles.set(transaction, previousRole)
  }

  async #begin(text: string, client: object): Promise<QueryResult<object>> {
    if (this.#savepoints.isInTransaction(client)) throw new BranchMisuseError(begunTwice)
    if (levelIn.test(text)) {
      this.#closed.add(client)
      await this.isolate(text)
    }
    this.#closed.delete(client)
    this.#shared.noteBegin(client)
    // It does not wait for the result, since the next statement would fail, too.
    this.#set(client).catch(() => this.#closed.add(client))
    if (readOnly.test(text)) this.#outer.send('set transaction read only').catch(() => undefined) // ends with the savepoint
    return done('BEGIN')
  }

  async #commit(transaction: Savepoint, client: object): Promise<QueryResult<object>> {
    try {
      await this.#check()
    } catch (error) {
      // After a failed statement PostgreSQL answers COMMIT with ROLLBACK, which most libraries take for success.
      if (sqlState(error) === sqlStates.failedTransaction) await this.#rollBackTo(transaction)
      throw error
    }
    this.#shared.noteCommit(client)
    const role = await this.#roles.get(transaction)
    const reset = role === undefined ? [] : [`set local role ${role === 'none' ? role : quoted(role)}`]
    return this.#send([...reset, ...this.#savepoints.release(transaction)], 'COMMIT')
  }

  /** Never fails, since libraries do not expect a ROLLBACK to fail. */
  async #rollBackTo(transaction: Savepoint): Promise<QueryResult<object>> {
    return this.#send(rollBackTransaction(this.#savepoints, this.#shared, transaction), 'ROLLBACK')
  }

  async #set(client: object | undefined, name?: string): Promise<void> {
    const savepoint = this.#savepoints.set(client, name)
    try {
      await this.#outer.send(`savepoint ${savepoint.id}`)
    } catch (error) {
      this.#savepoints.drop(savepoint)
      throw error
    }
  }

  /** @throws the error that PostgreSQL returns for each statement after a failed one */
  async #check(): Promise<void> {
    if (!this.#outer.isIntact()) await this.#outer.send('show transaction_isolation')
  }

  /** Sends commands at once, so that no other statement comes in between. */
  async #send(commands: readonly string[], answer: string): Promise<QueryResult<object>> {
    await Promise.all(commands.map((command) => this.#outer.send(command)))
    return done(answer)
  }
}
