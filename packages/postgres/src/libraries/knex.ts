// Verdict opens the connections of branches itself, so they would lack what Knex sets up on its own connections:
//   knex({ client: 'pg', connection, searchPath: ['shop'], pool: { afterCreate } })
// `sourceOf` runs that set-up for them. The shared patches of Knex are in the package `sql`.

import { promisify } from 'node:util'
import {
  type DatabaseLibrary,
  databaseLibrary,
  type FindSource,
  isKnex,
  joinKnexClient,
  joinKnexPool,
  type KnexClient,
  type KnexConfig,
} from '@verdict/sql'
import type pg from 'pg'
import type { CallerBranch } from '../branch/branch-pool.ts'
import { type ClientSource, isPool, noteParameters } from '../connection/address.ts'
import { withConnected } from './connected-client.ts'

export interface Knex {
  readonly client: PostgresClient
}

interface PostgresClient extends KnexClient {
  readonly driver: object
  readonly config: KnexConfig<pg.Client>
  readonly connectionSettings: pg.ClientConfig
  /** Set if the service computes the settings for new connections. */
  readonly connectionConfigProvider?: (() => Promise<pg.ClientConfig>) | null
}

export function joinKnex({ client }: Knex, branch: CallerBranch): FindSource<ClientSource> {
  joinKnexPool(client, branch)
  const checkJoined = joinKnexClient(client, branch)
  return async () => {
    await checkJoined()
    const { connectionPool } = client.config
    return isPool(connectionPool)
      ? (connectionPool as ClientSource)
      : noteParameters(sourceOf(client), client.connectionSettings)
  }
}

export const knex: DatabaseLibrary<ClientSource, CallerBranch> = databaseLibrary(isKnex, joinKnex)

function sourceOf(client: PostgresClient): ClientSource {
  const { connectionConfigProvider: provider, config } = client
  const { afterCreate } = config.pool ?? {}
  return {
    options: client.connectionSettings,
    ...(provider && { currentOptions: async () => provider() }),
    async setUp(connection) {
      const driver = withConnected(client.driver, connection)
      await (Object.create(client, { driver: { value: driver } }) as PostgresClient).acquireRawConnection()
      Object.assign(connection, { __knexUid: 'branch' }) // Knex names each connection before it calls the hook
      if (afterCreate) await promisify(afterCreate)(connection)
    },
  }
}
