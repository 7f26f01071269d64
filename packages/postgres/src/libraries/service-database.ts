import type { LibraryDatabase } from '@verdict/sql'

/** A pool of `pg`. */
interface PoolLike {
  readonly options: object
  connect(): Promise<unknown>
}

/**
 * The object through which a service accesses PostgreSQL: a `pg` pool, or the database object of a supported library.
 *
 * These types import none of the libraries, and name only members that their older versions also have.
 */
export type ServiceDatabase =
  | PoolLike
  | { readonly $client: PoolLike } // Drizzle
  | LibraryDatabase
  | { readonly em: { getConnection(): object } } // MikroORM
