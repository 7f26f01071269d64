// Verdict opens the connections of branches itself, so they would miss Sequelize's options and hooks:
//   sequelize.afterConnect((client) => client.query('set search_path = shop'))
// `sourceOf` applies both. The shared patches of Sequelize are in the package `sql`.

import {
  type ConnectionManager,
  connectBy,
  type DatabaseLibrary,
  databaseLibrary,
  type FindSource,
  isSequelize,
  joinSequelize,
  type Sequelize,
  writeConfigOf,
} from '@verdict/sql'
import type pg from 'pg'
import type { CallerBranch } from '../branch/branch-pool.ts'
import { type ClientSource, noteParameters } from '../connection/address.ts'
import { withClient, withConnected } from './connected-client.ts'
import { joinFindOrCreate, type QueryInterface } from './find-or-create.ts'

interface PostgresSequelize extends Sequelize {
  getQueryInterface(): QueryInterface
}

export const sequelize: DatabaseLibrary<ClientSource, CallerBranch> = databaseLibrary(
  isSequelize,
  (object: PostgresSequelize, branch: CallerBranch): FindSource<ClientSource> => {
    const checkJoined = joinSequelize(object, branch)
    joinFindOrCreate(object.getQueryInterface())
    return async () => {
      await checkJoined()
      const { dialectOptions }: { readonly dialectOptions?: object } = Object(writeConfigOf(object.connectionManager))
      return noteParameters(await sourceOf(object), dialectOptions)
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
    options: { ...options, ...(password && { password }) }, // a missing password is null
    currentOptions,
    async setUp(client) {
      await connectBy(sequelize, withConnected(manager.lib, client))
      await sequelize.runHooks('afterConnect', client, config)
    },
  }
}
