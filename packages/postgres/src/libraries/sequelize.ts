import {
  type ConnectionManager,
  connectBy,
  type DatabaseLibrary,
  databaseLibrary,
  type FindSource,
  isBranchClient,
  isSequelize,
  joinSequelize,
  type Sequelize,
  writeConfigOf,
} from '@verdict/sql'
import type pg from 'pg'
import type { ClientSource } from '../address.ts'
import type { CallerBranch } from '../caller-branch.ts'
import { withClient, withConnected } from './connected-client.ts'

interface PostgresSequelize extends Sequelize {
  readonly dialect: { readonly queryGenerator: QueryGenerator }
}

interface QueryGenerator {
  insertQuery: (table: unknown, values: unknown, attributes: unknown, options?: InsertOptions) => Insert
}

interface InsertOptions {
  /** `findOrCreate` sets it: a duplicate is reported in the result, and must not fail the transaction. */
  readonly exception?: unknown
  readonly transaction?: { readonly connection?: object }
}

interface Insert {
  readonly query: string
}

export const sequelize: DatabaseLibrary<ClientSource, CallerBranch> = databaseLibrary(
  isSequelize,
  (object: PostgresSequelize, branch: CallerBranch): FindSource<ClientSource> => {
    const checkJoined = joinSequelize(object, branch)
    joinFindOrCreate(object.dialect.queryGenerator)
    return async () => {
      await checkJoined()
      return sourceOf(object)
    }
  },
)

async function sourceOf(sequelize: Sequelize): Promise<ClientSource> {
  const manager: ConnectionManager = sequelize.connectionManager
  const config = writeConfigOf(manager)
  const currentOptions = async (): Promise<pg.PoolConfig> => {
    await sequelize.runHooks('beforeConnect', config)
    return new Promise((resolve, reject) => {
      const Client = function Client(options: pg.ClientConfig): never {
        resolve(options)
        throw new Error('only the options are needed')
      }
      connectBy(sequelize, withClient(manager.lib, Client)).catch(reject)
    })
  }
  const { password, ...options } = await currentOptions()
  return {
    options: { ...options, ...(password && { password }) }, // without one it is null
    currentOptions,
    async setUp(client) {
      await connectBy(sequelize, withConnected(manager.lib, client))
      await sequelize.runHooks('afterConnect', client, config)
    },
  }
}

/**
 * `findOrCreate` catches a duplicate in a temporary function, and a transaction that has used one cannot be prepared. In a branch the
 * statement itself leaves duplicates out, and reports them in the same column.
 */
function joinFindOrCreate(generator: QueryGenerator): void {
  const { insertQuery } = generator
  generator.insertQuery = (table, values, attributes, options) => {
    const make = (given: object | undefined): Insert =>
      Reflect.apply(insertQuery, generator, [table, values, attributes, given])
    const { connection } = options?.transaction ?? {}
    if (!options?.exception || !isBranchClient(connection)) return make(options)
    const insert = make({ ...options, exception: false, ignoreDuplicates: true })
    const query = `with created as (${insert.query.replace(/;\s*$/, '')})
      select created.*, case when not exists (select from created) then 'a duplicate' end as sequelize_caught_exception
      from (select) as one left join created on true`
    return { ...insert, query }
  }
}
