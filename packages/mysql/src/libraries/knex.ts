// Verdict opens the connections of branches itself, so they would miss Knex's options and its hook:
//   knex({ client: 'mysql2', connection, pool: { afterCreate } })
// A stand-in pool passes both on to Verdict. The shared patches of Knex are in the package `sql`.

import { promisify } from 'node:util'
import { ResourceUnfitError } from '@verdict/participant'
import {
  type DatabaseLibrary,
  databaseLibrary,
  isKnex,
  joinKnexClient,
  joinKnexPool,
  type KnexClient,
  type KnexConfig,
} from '@verdict/sql'
import type { Connection, PoolOptions } from 'mysql2'
import type { CallerBranch } from '../branch/branch-pool.ts'
import { isPool, type PoolSource, standInPool } from '../connection/client-factory.ts'
import { joinServicePool } from './mysql-pool.ts'

interface Knex {
  readonly client: KnexClient & {
    readonly config: KnexConfig<Connection>
    readonly driverName: string
    readonly connectionSettings: PoolOptions
    /** Set if the service computes the settings for new connections. */
    readonly connectionConfigProvider?: (() => Promise<PoolOptions & { readonly expirationChecker?: unknown }>) | null
  }
}

const unreadUrl =
  'The connection of Knex is not a URL: expected mysql://user:password@host:port/database. Remove any quotes around it, which some files of variables keep.'

/** Knex takes a text that is not a URL for the name of an SQLite file, and `mysql2` then connects to localhost. */
function isUnreadUrl(settings: object | undefined): boolean {
  return settings !== undefined && Object.keys(settings).join() === 'filename'
}

export const knex: DatabaseLibrary<PoolSource, CallerBranch> = databaseLibrary(
  isKnex,
  ({ client }: Knex, branch: CallerBranch) => {
    if (client.driverName !== 'mysql2')
      throw new ResourceUnfitError(
        `That is a Knex with the client ${client.driverName}, but mysql() requires the client mysql2.`,
      )
    const { connectionPool, pool: { afterCreate } = {} } = client.config
    // A pool of mysql2 that Knex was given has its own listeners, so it is joined itself.
    if (isPool(connectionPool)) joinServicePool(connectionPool, branch)
    else joinKnexPool(client, branch)
    const checkJoined = joinKnexClient(client, branch)
    return async (): Promise<PoolSource> => {
      if (isUnreadUrl(client.connectionSettings)) throw new ResourceUnfitError(unreadUrl)
      await checkJoined()
      if (isPool(connectionPool)) return async () => connectionPool
      return async () => {
        const { expirationChecker: _, ...computed } = (await client.connectionConfigProvider?.()) ?? {}
        const options = client.connectionConfigProvider ? computed : client.connectionSettings
        return standInPool(options, afterCreate && promisify(afterCreate))
      }
    }
  },
)
