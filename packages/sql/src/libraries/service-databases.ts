import { ResourceUnfitError } from '@verdict/participant'
import { expectMembers } from '@verdict/protocol/internal'
import type { DatabaseLibrary, FindSource } from './library.ts'
import { noteTransactions } from './own-transactions.ts'
import { findReplicas } from './replicas.ts'
import { unsafe } from './unsafe-effect.ts'

/** A database object of the service whose work takes part in transactions. */
export interface JoinedDatabase<Source, Branch> {
  /** Answers the requests for a connection that the object receives. */
  readonly branch: Branch
  /** @throws ResourceUnfitError if the object is not ready */
  readonly findSource: FindSource<Source>
}

/** Drizzle keeps its pool in `$client`. With read replicas it has one for each. */
interface Drizzle<Pool> {
  readonly $client: Pool
  readonly $replicas?: readonly Drizzle<Pool>[]
  readonly $primary?: Drizzle<Pool>
  select(): { readonly session: { readonly client: unknown } }
}

/** Older versions of Drizzle do not list their replicas, but each query builder has the client of one. */
function replicaPoolsOf<Pool>(db: Drizzle<Pool>, isPool: (value: unknown) => value is Pool): readonly Pool[] {
  if (db.$replicas) return db.$replicas.map(({ $client }) => $client)
  if (!db.$primary) return []
  expectMembers(
    'Drizzle',
    db.$primary.select(),
    ['session.client'],
    unsafe('reads from replicas may bypass transactions'),
  )
  return findReplicas(() => db.select().session.client).filter(isPool)
}

/** Describes the database objects that `postgres()` or `mysql()` accepts. */
export interface DatabaseKind<Source, Branch, Pool> {
  /** The name of that function, for error messages. */
  readonly resource: string
  readonly libraries: readonly DatabaseLibrary<Source, Branch>[]
  /** For each kind of object that cannot be joined, a member that identifies it, and the error message. */
  readonly others: readonly (readonly [member: string, advice: string])[]
  /** Called once for each object. */
  branchOf(object: object): Branch
  readonly isPool: (value: unknown) => value is Pool
  joinPool(pool: Pool, branch: Branch): void
  /** Whether an options object contains the address of a database. */
  isAddressed(options: object): boolean
}

/** The database objects of services, for one kind of database. */
export class ServiceDatabases<Source, Branch, Pool extends object> {
  readonly #kind: DatabaseKind<Source, Branch, Pool>
  /** Each object is patched only once, even if several resources use it. */
  readonly #joined = new WeakMap<object, JoinedDatabase<Source, Branch>>()

  constructor(kind: DatabaseKind<Source, Branch, Pool>) {
    this.#kind = kind
  }

  /**
   * Joins the first argument of `postgres` or `mysql` if it is the database object of a known library. Returns
   * undefined if it has to be the options.
   */
  joinUnlessOptions(argument: unknown): JoinedDatabase<Source, Branch> | undefined {
    if (!isObject(argument)) return undefined
    const joined = this.#join(argument)
    if (joined === undefined) this.#refuseOthers(argument)
    return joined
  }

  #join(object: object): JoinedDatabase<Source, Branch> | undefined {
    if (this.#isDrizzle(object)) {
      noteTransactions(object, 'db.transaction')
      const database = this.#join(object.$client)
      for (const pool of replicaPoolsOf(object, this.#kind.isPool))
        if (database) this.#kind.joinPool(pool, database.branch)
      return database
    }
    const library = this.#libraryOf(object)
    if (library === undefined) return undefined
    return this.#joined.getOrInsertComputed(object, () => {
      const branch = this.#kind.branchOf(object)
      return { branch, findSource: library.join(object, branch) }
    })
  }

  /**
   * Checks an unrecognized object before it is treated as options. Every option is optional, so the resource would
   * otherwise connect to the default database.
   * @throws ResourceUnfitError if it is an unsupported database object, or has a database object as a property
   */
  #refuseOthers(object: object): void {
    const { resource, others } = this.#kind
    const [, advice] = others.find(([member]) => Reflect.get(object, member) !== undefined) ?? []
    if (advice !== undefined) throw new ResourceUnfitError(advice)
    const databases = Object.entries(object).flatMap(([name, value]) =>
      isObject(value) && (this.#isDrizzle(value) || this.#libraryOf(value)) ? [name] : [],
    )
    const [name] = databases
    // If the options have an address, the resource does not need the database object. `pool` is a valid option.
    if (name === undefined || databases.includes('pool') || this.#kind.isAddressed(object)) return
    throw new ResourceUnfitError(
      `${resource} was given an object that has the database in its property ${name}. Pass that property instead, as in ${resource}(${name}).`,
    )
  }

  #libraryOf(object: object): DatabaseLibrary<Source, Branch> | undefined {
    return this.#kind.libraries.find((one) => one.owns(object))
  }

  #isDrizzle(object: object): object is Drizzle<Pool> {
    return this.#kind.isPool((object as Partial<Drizzle<Pool>>).$client)
  }
}

const isObject = (value: unknown): value is object => Object(value) === value
