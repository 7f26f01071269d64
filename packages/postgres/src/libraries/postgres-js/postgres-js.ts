import { BranchMisuseError, inTransactionCallback, parallelTransactions } from '@verdict/sql'
import type pg from 'pg'
import { sessionBehind } from '../../branch/branch-pool.ts'
import type { BranchSession } from '../../branch/session.ts'
import { Backend } from './backend.ts'

/** Options of postgres.js by which its `sql` works in a branch. Others may stand beside them. */
export interface PostgresJsOptions {
  /** Gives the branch instead of a connection. */
  readonly socket: () => Backend
  readonly database: string
  readonly prepare: false
  readonly ssl: false
  readonly idle_timeout: 0
  readonly max_lifetime: 0
  readonly channel_binding: 'disable'
  readonly require_auth: 'none'
}

/** The database name that a client of a branch sees. */
export const branchDatabase = 'a branch of Verdict'

const speaking = new WeakSet<object>()

/**
 * Creates the `db` option for a service that uses postgres.js: `postgresJs(createSql)`, or
 * `postgresJs(createSql, drizzle)`. Operations receive the `sql` of postgres.js as `db`, bound to the branch. To add
 * options, write `postgresJs((branch) => createSql({ ...branch, transform: createSql.camel }))`.
 *
 * `cancel()` and `query_timeout` do not stop a statement. postgres.js needs one extra round trip at the start and at
 * the end of a branch, and one for each statement with string or array parameters, because it queries their types. For
 * a custom type, such as an array of an enum, it queries all types. With `fetch_types: false`, such values stay
 * strings.
 * @param make the function that postgres.js exports, or a wrapper that adds options
 * @param use converts that `sql` into the object that operations receive, for example `drizzle`
 */
export function postgresJs<Sql extends object>(make: (branch: PostgresJsOptions) => Sql): (pool: pg.Pool) => Sql
export function postgresJs<Sql extends object, Db>(
  make: (branch: PostgresJsOptions) => Sql,
  use: (sql: Sql) => Db,
): (pool: pg.Pool) => Db
export function postgresJs<Sql extends object>(
  make: (branch: PostgresJsOptions) => Sql,
  use: (sql: Sql) => unknown = (sql) => sql,
): (pool: pg.Pool) => unknown {
  const library = (pool: pg.Pool): unknown => {
    const session = sessionBehind(pool)
    if (session === undefined || session.connection.isPipelined) {
      throw new BranchMisuseError(
        'Pass the result of postgresJs directly as the option db: postgres({ db: postgresJs(createSql) }). To wrap the client, pass the wrapper as the second argument: postgresJs(createSql, drizzle).',
      )
    }
    const sql = make({
      socket: () => new Backend(session),
      database: branchDatabase,
      prepare: false, // names would be the session's, and values would come in binary
      // Environment variables are for real connections, and are ignored here.
      ...{ ssl: false, channel_binding: 'disable', require_auth: 'none' },
      ...{ idle_timeout: 0, max_lifetime: 0 }, // their timers would outlive the branch
    })
    return use(guarded(sql, session))
  }
  speaking.add(library)
  return library
}

/**
 * Checks the operation when `sql` is called. Its queue may send the query later, in the asynchronous context of another operation.
 *
 * @param isPart whether this `sql` belongs to a transaction, in which further ones are savepoints
 */
function guarded<Sql extends object>(sql: Sql, session: BranchSession, isPart = false): Sql {
  let isOpen = false
  const inTurn = async (begin: () => unknown): Promise<unknown> => {
    if (isOpen) {
      const error = new BranchMisuseError(parallelTransactions)
      session.noteRefused(error)
      throw error
    }
    isOpen = true
    try {
      return await begin()
    } finally {
      isOpen = false
    }
  }
  const guard = (one: unknown): unknown =>
    typeof one === 'function'
      ? (inner: object) => inTransactionCallback(() => (one as Member)(guarded(inner, session, true)))
      : one
  return new Proxy(sql, {
    apply(target, self, call) {
      session.refuseOtherTransactions()
      return Reflect.apply(target as () => unknown, self, call)
    },
    get(target, name) {
      session.refuseOtherTransactions()
      const member: unknown = Reflect.get(target, name)
      if (!transactions.has(name) || typeof member !== 'function') return member
      return (...call: readonly unknown[]) => {
        const begin = (): unknown => (member as Member)(...call.map(guard))
        return isPart ? inTurn(begin) : begin() // the branch runs one at a time by itself
      }
    },
  })
}

type Member = (...call: readonly unknown[]) => unknown

const transactions: ReadonlySet<string | symbol> = new Set(['begin', 'savepoint'])

/** Whether a library speaks PostgreSQL's protocol itself. It then needs sessions that are not pipelined. */
export function speaksProtocol(library: object | undefined): boolean {
  return library !== undefined && speaking.has(library)
}
