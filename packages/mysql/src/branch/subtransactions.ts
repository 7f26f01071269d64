import {
  BranchMisuseError,
  begunTwice,
  endsTransaction,
  isolationLevels,
  rollBackToSavepoint,
  rollBackTransaction,
  type Savepoint,
  type Savepoints,
  type SharedSession,
} from '@verdict/sql'
import type { TransactionCommand } from './statement.ts'

/** The transactions and savepoints of libraries on clients of the branch's pool. In the branch all of them are savepoints (see `Savepoints`). */
export class Subtransactions {
  readonly #isolation: string
  readonly #shared: SharedSession
  readonly #savepoints: Savepoints

  /** @param isolation that of the branch, in the form of the server: `REPEATABLE-READ` */
  constructor(isolation: string, shared: SharedSession, savepoints: Savepoints) {
    this.#isolation = isolation
    this.#shared = shared
    this.#savepoints = savepoints
  }

  /**
   * The statements that stand for a command of a client, on the connection that all clients share. Undefined if the command goes to the server as it is.
   * @param client undefined for the operation itself, which has no transaction beside that of the branch
   * @throws BranchMisuseError if the branch cannot give what the command means
   */
  translate({ kind, name }: TransactionCommand, client: object | undefined): readonly string[] | undefined {
    switch (kind) {
      case 'begin':
        return this.#begin(client)
      case 'commit':
        return this.#commit(client)
      case 'roll back':
        return this.#rollBack(client)
      case 'isolate':
        return this.#isolate(name)
      case 'xa':
        throw new BranchMisuseError(
          'XA commands are not allowed in an operation, because the branch is itself an XA transaction.',
        )
      default:
        return this.#runSavepoint(kind, name, client)
    }
  }

  #begin(client: object | undefined): readonly string[] {
    if (client === undefined) throw endsTransaction('BEGIN')
    if (this.#savepoints.find(client)) throw new BranchMisuseError(begunTwice)
    this.#shared.noteBegin(client)
    return this.#set(client)
  }

  #commit(client: object | undefined): readonly string[] {
    const transaction = this.#transactionOf(client, 'COMMIT')
    if (client) this.#shared.noteCommit(client)
    return this.#savepoints.release(transaction)
  }

  /** The open transaction of a client. */
  #transactionOf(client: object | undefined, command: string): Savepoint {
    const transaction = client && this.#savepoints.find(client)
    if (transaction === undefined) throw endsTransaction(command)
    return transaction
  }

  #rollBack(client: object | undefined): readonly string[] {
    // The server accepts a second ROLLBACK, and libraries send one after a failed COMMIT.
    if (client && this.#shared.mayRepeatRollback(client) && !this.#savepoints.find(client)) return []
    let transaction: Savepoint
    try {
      transaction = this.#transactionOf(client, 'ROLLBACK')
    } catch (error) {
      // If the operation ignored the error, it would commit what it wanted to roll back.
      if (error instanceof BranchMisuseError) this.#shared.refuse(error)
      throw error
    }
    return rollBackTransaction(this.#savepoints, this.#shared, transaction)
  }

  #runSavepoint(
    kind: 'set' | 'release' | 'roll back to',
    name: string,
    client: object | undefined,
  ): readonly string[] | undefined {
    if (kind === 'set') return this.#set(client, name)
    const savepoint = this.#savepoints.find(client, name)
    if (savepoint === undefined) return undefined // the server reports the error
    if (kind === 'release') return this.#savepoints.release(savepoint)
    return rollBackToSavepoint(this.#savepoints, this.#shared, savepoint)
  }

  #set(client: object | undefined, name?: string): readonly string[] {
    return [`savepoint ${this.#savepoints.set(client, name).id}`]
  }

  /** The server chooses the isolation of a transaction when that begins. */
  #isolate(requested: string): readonly string[] {
    const found = this.#isolation.replace('-', ' ').toLowerCase()
    if (isolationLevels.indexOf(found) >= isolationLevels.indexOf(requested)) return []
    throw new BranchMisuseError(
      `A transaction inside the branch asks for the isolation ${requested}, but the branch has ${found}, and both are one transaction in the database. Set the level for each connection of the pool: pool.on('connection', (one) => one.query('set session transaction isolation level ${requested}')).`,
    )
  }
}
