// Prisma 8 keeps its pool in a private field, so the queries of this client would commit separately:
//   const db = postgres({ contract, url }) // from @prisma/orm-postgres/runtime
// This file joins that pool. In a branch, it also turns off Prisma's cursors and its checks of connections.

import { currentContext, currentUnit, outside, type UnitOfWork } from '@verdict/context'
import { reportChange } from '@verdict/protocol/internal'
import {
  behindProxy,
  type DatabaseLibrary,
  databaseLibrary,
  type FindSource,
  isBranchClient,
  noteTransactions,
  unsafe,
} from '@verdict/sql'
import type pg from 'pg'
import { CallerBranch } from '../branch/branch-pool.ts'
import type { ClientSource } from '../connection/address.ts'
import { joinPool } from './pg-pool.ts'
import { findPoolDriver, type HeldConnection, type PoolDriver, type Prisma8, runtimeOf } from './prisma-8-client.ts'
import { delayFinalizedHooks } from './prisma-8-hooks.ts'

/** A client of `@prisma/orm-postgres`. Unlike earlier versions of Prisma, it does not merge queries. */
export const prisma8: DatabaseLibrary<ClientSource, CallerBranch> = databaseLibrary(
  ({ contract, stack }: Partial<Prisma8>) => contract !== undefined && stack?.target !== undefined,
  joinPrisma8,
)

function joinPrisma8(db: Prisma8, branch: CallerBranch): FindSource<ClientSource> {
  const runtime = runtimeOf(db)
  const checkSignature = runtime.ensureSignatureChecked.bind(runtime)
  let pool: pg.Pool | undefined
  const join = async (): Promise<pg.Pool> => {
    pool ??= joinDriver(await findPoolDriver(db), branch)
    return pool
  }
  // All queries share the check of the signature, so it must not depend on a branch, or fix a branch's isolation level.
  const prepare = async (): Promise<void> => {
    await outside(() => join().then(checkSignature))
    runtime.ensureSignatureChecked = checkSignature
  }
  // A transaction may use the client before the participant starts, as in NestJS.
  runtime.ensureSignatureChecked = () => (currentContext().kind === 'none' ? checkSignature() : prepare())
  join().catch(() => undefined) // the start tries again, and reports the error
  const hasJoined = (unit: UnitOfWork): boolean => pool !== undefined && joinedPools.get(unit)?.has(pool) === true
  if (Array.isArray(runtime.middleware)) runtime.middleware = delayFinalizedHooks(runtime.middleware, hasJoined)
  else reportChange('Prisma', 'middleware', unsafe('activityFinalized may run before the commit'))
  noteTransactions(db, 'db.transaction')
  return async () => {
    await prepare().catch(() => undefined) // if the pool cannot connect now, the first query repeats the check
    return withSettings(await join(), db.stack.target.sessionSettings ?? {})
  }
}

function joinDriver(driver: PoolDriver, branch: CallerBranch): pg.Pool {
  const { pool, options } = driver
  joinPool(pool, branch)
  adaptCheckouts(Object.getPrototypeOf(driver))
  // Prisma also uses cursors for INSERT … RETURNING, which the SQL cursors of a branch cannot run.
  if (!options.cursorDisabled)
    Object.defineProperty(options, 'cursorDisabled', { get: () => currentContext().kind !== 'none' })
  return pool
}

/** The pools whose queries have run in a branch of each unit of work. */
const joinedPools = new WeakMap<UnitOfWork, Set<pg.Pool>>()

const adapted = new WeakSet<PoolDriver>()

/**
 * A branch makes a new client object for each checkout. Prisma would send its settings to each, and would destroy their
 * socket once any connection of the pool has gone stale. The class is changed, because clients may share a pool.
 */
function adaptCheckouts(prototype: PoolDriver): void {
  if (adapted.has(prototype)) return
  adapted.add(prototype)
  const { acquireClient, acquireConnection } = prototype
  prototype.acquireClient = function () {
    const session = CallerBranch.of(behindProxy(this.pool))?.session
    if (session instanceof Promise) session.catch(() => undefined) // `connect` gets the same error
    const unit = session && currentUnit()
    if (unit) joinedPools.set(unit, (joinedPools.get(unit) ?? new Set<pg.Pool>()).add(this.pool))
    return session ? this.pool.connect() : acquireClient.call(this)
  }
  prototype.acquireConnection = function () {
    return acquireConnection.call(this).then(rollBackOnDestroy)
  }
}

/** After a timeout, Prisma ends its transaction by destroying the connection, which a branch keeps open. */
function rollBackOnDestroy(connection: HeldConnection): HeldConnection {
  const destroy = connection.destroy.bind(connection)
  connection.destroy = async (reason) => {
    const client = await connection.acquireClient()
    const isOpen = isBranchClient(client) && client.getTransactionStatus() !== 'I'
    await Promise.all([isOpen ? client.query('ROLLBACK') : undefined, destroy(reason)]) // which drops Prisma's queue
  }
  return connection
}

/** Adds Prisma's session settings to the connect hooks. A pool that Prisma has created sends them with the login. */
function withSettings(pool: pg.Pool, settings: Readonly<Record<string, string>>): ClientSource {
  const apply = async (client: pg.Client): Promise<void> => {
    const atLogin = String(Object(client).connectionParameters?.options).split(' ')
    for (const [name, value] of Object.entries(settings))
      if (!atLogin.includes(`${name}=${value}`)) await client.query('select set_config($1, $2, false)', [name, value])
  }
  const rawListeners = (event: string): unknown[] => [
    ...pool.rawListeners(event),
    ...(event === 'connect' ? [apply] : []),
  ]
  return new Proxy(pool as ClientSource, {
    get: (_, name) => (name === 'rawListeners' ? rawListeners : Reflect.get(pool, name)),
  })
}
