import type { Resource } from '@verdict/participant'
import { ambientSessionNow } from '@verdict/participant/internal'
import { asTransactionCallback, withNote } from '@verdict/sql'
import { PostgresResource } from '../resource.ts'
import { extend, withExtensionsOf } from './prisma-extensions.ts'

/** The methods by which postgres.js and Prisma begin a transaction. */
const beginnings: Readonly<Record<string, string>> = { $transaction: 'prisma.$transaction', begin: 'sql.begin' }

/**
 * Wraps a postgres.js or Prisma client so that it takes part in transactions:
 * `export const sql = follow(database, createSql(url))`, or `follow(database, new PrismaClient({ adapter }))`. Inside
 * operations and `tx.local`, the result uses the `db` of the branch. Everywhere else it uses `own`.
 *
 * Prisma extensions also apply in transactions, both those of `own` and those that you add with
 * `follow(…).$extends(…)`.
 *
 * Do not store a model or method of the result in a variable, because it stays bound to the branch or client that was
 * current when you read it.
 * @param database the result of `postgres({ …, db })`, whose `db` creates the same kind of object as `own`
 * @param own the client that uses the service's own connections
 */
export function follow<Db extends object>(database: Resource<{ readonly db: Db }>, own: Db): Db {
  if (database instanceof PostgresResource) database.refuseOthers()
  const isStrict = database instanceof PostgresResource && database.isStrict
  const ofBranch = (): Db | undefined => ambientSessionNow(database)?.db
  return switching(
    own,
    derived(ofBranch, (db) => withExtensionsOf(own, db, isStrict)),
  )
}

/** Derives an object from the `db` of the current branch, once for each branch. */
function derived<Db extends object>(ofBranch: () => Db | undefined, derive: (db: Db) => Db): () => Db | undefined {
  const cache = new WeakMap<Db, Db>()
  return () => {
    const db = ofBranch()
    if (db && !cache.has(db)) cache.set(db, derive(db))
    return db && cache.get(db)
  }
}

/** A proxy that stands for the object of the current branch, and outside of transactions for `own`. */
function switching<Db extends object>(own: Db, ofBranch: () => Db | undefined): Db {
  const current = (): Db => ofBranch() ?? own
  const extended = (extension: unknown): Db =>
    switching(
      extend(own, extension),
      derived(ofBranch, (db) => extend(db, extension)),
    )
  return new Proxy(own, {
    apply: (_, self, call) => Reflect.apply(current() as () => unknown, self, call),
    get(_, name) {
      if (name === '$extends' && name in own) return extended
      // JavaScript itself reads these, as when the object is awaited or printed.
      const object = typeof name === 'symbol' || name === 'then' ? own : current()
      const member: unknown = Reflect.get(object, name)
      if (typeof member !== 'function') return member
      const begins = beginnings[String(name)]
      if (begins === undefined) return member.bind(object)
      const wrap = (argument: unknown): unknown =>
        object === own ? withNote(allOf(argument), begins) : asTransactionCallback(argument)
      return (...call: readonly unknown[]) => Reflect.apply(member, object, call.map(wrap))
    },
  })
}

/** The callback of a transaction, which waits for a list of queries: postgres.js takes one as well. Anything else as it is. */
function allOf(argument: unknown): unknown {
  if (typeof argument !== 'function') return argument
  return (...own: readonly unknown[]): unknown => {
    const result: unknown = Reflect.apply(argument, undefined, own)
    return Array.isArray(result) ? Promise.all(result) : result
  }
}
