import { type LibraryDatabase, ServiceDatabases } from '@verdict/sql'
import { CallerBranch } from '../branch/branch-pool.ts'
import { isAddressed } from '../connection/address.ts'
import { corePoolOf, isPool, type PoolSource, type ServicePool } from '../connection/client-factory.ts'
import { knex } from './knex.ts'
import { joinServicePool, mysqlPool } from './mysql-pool.ts'
import { sequelize } from './sequelize.ts'
import { typeOrm } from './typeorm.ts'

const branches = new WeakMap<object, CallerBranch>()

/** A pool and its promise wrapper, `pool.promise()`, share one `CallerBranch`. */
function branchOf(object: object): CallerBranch {
  const key = isPool(object) ? corePoolOf(object) : object
  return branches.getOrInsertComputed(key, () => new CallerBranch())
}

const postgresOnly = 'Verdict supports only with PostgreSQL. With MySQL, use the sql session that operations receive.'

/** The database objects that `mysql` takes. */
export const databases: ServiceDatabases<PoolSource, CallerBranch, ServicePool> = new ServiceDatabases({
  resource: 'mysql',
  libraries: [typeOrm, sequelize, knex, mysqlPool],
  others: [
    [
      'getExecutor',
      'That is a Kysely instance, which does not expose its pool. Pass the pool of its dialect to mysql().',
    ],
    [
      '$client',
      'That is a Drizzle instance without a pool of mysql2. Create it with a pool, as in drizzle(createPool(…)).',
    ],
    ['$transaction', `That is a client of Prisma, which ${postgresOnly}`],
    ['em', `That is MikroORM, which ${postgresOnly}`],
    ['threadId', 'That is a single connection of mysql2. Pass a pool from createPool to mysql().'],
  ],
  branchOf,
  isPool,
  joinPool: joinServicePool,
  isAddressed,
})

/**
 * The object through which a service accesses MySQL: a `mysql2` pool, or the database object of a supported library.
 */
export type ServiceDatabase =
  | ServicePool
  | { readonly $client: ServicePool } // Drizzle
  | LibraryDatabase
