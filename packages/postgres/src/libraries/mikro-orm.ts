// Joins the pools of MikroORM and its read replicas. In a transaction, this write would otherwise commit separately:
//   await em.persist(order).flush()

import { ResourceUnfitError } from '@verdict/participant'
import { expectMembers } from '@verdict/protocol/internal'
import { type DatabaseLibrary, databaseLibrary, type FindSource, unsafe } from '@verdict/sql'
import type pg from 'pg'
import type { CallerBranch } from '../branch/branch-pool.ts'
import { type ClientSource, isPool, noteParameters } from '../connection/address.ts'
import { parametersOf } from '../connection/url-parameters.ts'
import { joinKnex, type Knex } from './knex.ts'
import { type EntityManager, joinManagers } from './mikro-orm-managers.ts'
import { joinPool } from './pg-pool.ts'

interface MikroOrm {
  readonly em: { getDriver(): Driver } & EntityManager
  readonly config: { get(name: 'sessionContext' | 'clientUrl'): unknown }
}

interface Driver {
  getConnection(): Connection
  /** Connections for reads. */
  readonly replicas?: readonly Connection[]
}

interface Connection {
  /** MikroORM 6 is built on Knex. */
  getKnex?(): Knex
  /** Later versions have a pool of `pg`, once they are connected. */
  getNativeClient?(): Promise<pg.Pool>
}

function joinMikroOrm({ em, config }: MikroOrm, branch: CallerBranch): FindSource<ClientSource> {
  joinManagers(em)
  const driver = em.getDriver()
  expectMembers('MikroORM', driver, ['replicas'], unsafe('reads from replicas may bypass transactions'))
  expectMembers('MikroORM', em, ['getContext'], unsafe('a retry may see the entities of an aborted attempt'))
  const connections = [driver.getConnection(), ...(driver.replicas ?? [])]
  const joined = connections.map((connection) => {
    return connection.getKnex ? joinKnex(connection.getKnex(), branch) : joinOnceConnected(connection, branch)
  })
  return async () => {
    if (config.get('sessionContext') === 'connection') throw new ResourceUnfitError(resetsSessions)
    const [source] = await Promise.all(joined.map((find) => find()))
    if (source === undefined) throw new Error('broken invariant: MikroORM has a connection for writes')
    // MikroORM reads only the schema from the parameters of its URL.
    const { schema: _schema, ...parameters } = Object.fromEntries(parametersOf(String(config.get('clientUrl'))))
    return noteParameters(source, parameters)
  }
}

export const mikroOrm: DatabaseLibrary<ClientSource, CallerBranch> = databaseLibrary(
  ({ em }: Partial<MikroOrm>) => typeof em?.getDriver === 'function',
  joinMikroOrm,
)

/** Joins the pool of a connection at once, or when the participant starts if the server could not be reached. */
function joinOnceConnected(connection: Connection, branch: CallerBranch): FindSource<ClientSource> {
  let joining: Promise<ClientSource> | undefined
  const join = async (): Promise<ClientSource> => {
    const pool = await connection.getNativeClient?.()
    if (!isPool(pool)) throw new ResourceUnfitError('This MikroORM has no pool of pg: it needs @mikro-orm/postgresql.')
    joinPool(pool as pg.Pool, branch)
    return pool as ClientSource
  }
  const joinOnce = (): Promise<ClientSource> => {
    joining ??= join().catch((error: unknown) => {
      joining = undefined
      throw error
    })
    return joining
  }
  joinOnce().catch(() => undefined)
  return joinOnce
}

const resetsSessions =
  "MikroORM has the option sessionContext: 'connection', by which it resets the session within a transaction. Set it to 'transaction'."
