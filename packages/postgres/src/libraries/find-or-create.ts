// Sequelize runs this insert in a temporary function, after which PostgreSQL could not prepare the transaction:
//   await User.findOrCreate({ where: { email } })

import { isBranchClient } from '@verdict/sql'
import { readCall } from '../branch/client-call.ts'
import { sqlStates } from '../connection/error-reason.ts'
import { sqlState } from '../connection/server-error.ts'

/** The query interface of Sequelize. */
export interface QueryInterface {
  insert: (instance: unknown, table: unknown, values: unknown, options?: InsertOptions) => Promise<unknown>
}

interface InsertOptions {
  /** `findOrCreate` sets it: a duplicate key must not fail the transaction. */
  readonly exception?: unknown
  readonly transaction?: { readonly connection?: Client }
}

interface Client {
  query: (...call: readonly unknown[]) => unknown
}

const savepoint = 'verdict_find_or_create'

/** For each client, a promise that resolves when its running insert has left the savepoint. */
const inserting = new WeakMap<Client, Promise<void>>()

/**
 * Makes the insert of `findOrCreate` use a savepoint in a branch. Like the temporary function, the savepoint keeps a
 * duplicate key from failing the transaction, and Sequelize gets the same details of the duplicate from the server.
 */
export function joinFindOrCreate(queries: QueryInterface): void {
  const insert = queries.insert.bind(queries)
  queries.insert = (instance, table, values, options) => {
    const { transaction } = options ?? {}
    const client = transaction?.connection
    if (!options?.exception || !transaction || !client || !isBranchClient(client))
      return insert(instance, table, values, options)
    const query = (...call: readonly unknown[]): unknown => {
      const { statement, values: parameters, reply } = readCall(call)
      return reply(exclusively(client, (send) => inSavepoint(send, statement, parameters)))
    }
    const connection: unknown = Object.create(client, { query: { value: query } })
    const guarded = Object.create(transaction, { connection: { value: connection } }) as typeof transaction
    return insert(instance, table, values, { ...options, exception: false, transaction: guarded })
  }
}

/**
 * Holds back other statements of the client during `work`. Parallel calls may share a transaction, and a rollback must
 * not undo their statements.
 */
async function exclusively<T>(client: Client, work: (send: Client['query']) => Promise<T>): Promise<T> {
  while (inserting.has(client)) await inserting.get(client)
  const { query } = client
  const { promise, resolve } = Promise.withResolvers<void>()
  inserting.set(client, promise)
  client.query = (...call) => promise.then(() => client.query(...call))
  try {
    return await work(query.bind(client))
  } finally {
    client.query = query
    inserting.delete(client)
    resolve()
  }
}

/** Any error but a duplicate key fails the transaction, as it does on a pool. */
async function inSavepoint(send: Client['query'], ...statement: readonly unknown[]): Promise<unknown> {
  await send(`savepoint ${savepoint}`)
  try {
    const result = await send(...statement)
    await send(`release savepoint ${savepoint}`)
    return result
  } catch (error) {
    if (sqlState(error) === sqlStates.uniqueViolation) {
      await send(`rollback to savepoint ${savepoint}`)
      await send(`release savepoint ${savepoint}`)
    }
    throw error
  }
}
