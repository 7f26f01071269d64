// Verdict opens the connections of branches itself, so they would miss Sequelize's options and hooks:
//   sequelize.beforeConnect(async (config) => { config.password = await fetchToken() })
// `poolLike` passes both on to Verdict. The shared patches of Sequelize are in the package `sql`.

import { ResourceUnfitError } from '@verdict/participant'
import {
  connectBy,
  type DatabaseLibrary,
  databaseLibrary,
  isSequelize,
  joinSequelize,
  type Sequelize,
  writeConfigOf,
} from '@verdict/sql'
import type { Connection, PoolOptions } from 'mysql2'
import type { CallerBranch } from '../branch/branch-pool.ts'
import { type PoolSource, type ServicePool, standInPool } from '../connection/client-factory.ts'

interface MysqlSequelize extends Sequelize {
  getDialect(): string
}

export const sequelize: DatabaseLibrary<PoolSource, CallerBranch> = databaseLibrary(
  isSequelize,
  (object: MysqlSequelize, branch: CallerBranch) => {
    const dialect = object.getDialect()
    if (dialect !== 'mysql')
      throw new ResourceUnfitError(
        `That is a Sequelize with the dialect ${dialect}, but mysql() requires the dialect mysql.`,
      )
    const checkJoined = joinSequelize(object, branch)
    return async (): Promise<PoolSource> => {
      await checkJoined()
      return () => poolLike(object)
    }
  },
)

/** A pool that makes connections as Sequelize does. */
async function poolLike(sequelize: Sequelize): Promise<ServicePool> {
  const config = writeConfigOf(sequelize.connectionManager)
  await sequelize.runHooks('beforeConnect', config)
  const options = await new Promise<PoolOptions>((resolve, reject) => {
    const createConnection = (poolOptions: PoolOptions): never => {
      resolve(poolOptions)
      throw new Error('only the options are needed')
    }
    connectBy(sequelize, { createConnection }).catch(reject)
  })
  return standInPool(options, async (client) => {
    const createConnection = (): Connection => {
      process.nextTick(() => client.emit('connect')) // it is connected already, and Sequelize waits for that
      return client
    }
    await connectBy(sequelize, { createConnection })
    await sequelize.runHooks('afterConnect', client, config)
  })
}
