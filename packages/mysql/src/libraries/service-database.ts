import type { LibraryDatabase } from '@verdict/sql'
import type { ServicePool } from '../connection/client-factory.ts'

/**
 * The object through which a service accesses MySQL: a `mysql2` pool, or the database object of a supported library.
 */
export type ServiceDatabase =
  | ServicePool
  | { readonly $client: ServicePool } // Drizzle
  | LibraryDatabase
