import { ServiceDatabases } from '@verdict/sql'
import { isAddressed } from '../address.ts'
import { CallerBranch } from '../caller-branch.ts'
import { corePoolOf, isPool, type PoolSource, type ServicePool } from '../client-factory.ts'
import { knex } from './knex.ts'
import { joinServicePool, mysqlPool } from './mysql-pool.ts'
import { sequelize } from './sequelize.ts'
import { typeOrm } from './typeorm.ts'

const branches = new WeakMap<object, CallerBranch>()

/** A pool with callbacks and the same one with promises have one branch. */
function branchOf(object: object): CallerBranch {
  const key = isPool(object) ? corePoolOf(object) : object
  const branch = branches.get(key) ?? new CallerBranch()
  branches.set(key, branch)
  return branch
}

const postgresOnly = 'takes part with PostgreSQL only. With MySQL write by sql, the session that operations get.'

/** The database objects that `mysql` takes. */
export const databases: ServiceDatabases<PoolSource, CallerBranch, ServicePool> = new ServiceDatabases({
  resource: 'mysql',
  libraries: [typeOrm, sequelize, knex, mysqlPool],
  others: [
    ['getExecutor', 'That is a Kysely, which does not show its pool: give mysql the pool that its dialect has.'],
    ['$client', 'That is a Drizzle without a pool of mysql2: make it with one, as in drizzle(createPool(…)).'],
    ['$transaction', `That is a client of Prisma, which ${postgresOnly}`],
    ['em', `That is MikroORM, which ${postgresOnly}`],
    ['threadId', 'That is one connection of mysql2: give mysql a pool, as createPool makes it.'],
  ],
  branchOf,
  isPool,
  joinPool: joinServicePool,
  isAddressed,
})
