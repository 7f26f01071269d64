// The internals of Prisma 8 on which Verdict relies, and the checks that refuse a version without them.
import { EventEmitter } from 'node:events'
import { ResourceUnfitError } from '@verdict/participant'
import { findDefiningPrototype } from '@verdict/sql'
import type pg from 'pg'
import { isPool } from '../connection/address.ts'
import type { Middleware } from './prisma-8-hooks.ts'

export interface Prisma8 {
  readonly contract: object
  readonly stack: {
    readonly target: { readonly sessionSettings?: Readonly<Record<string, string>> }
    readonly driver: { create(): Driver }
  }
  /** Missing in the serverless client. */
  runtime?(): Runtime
}

interface Runtime {
  readonly driver: Driver
  middleware: readonly Middleware[]
  /** Each query waits for this. The first call compares the contract with the database. */
  ensureSignatureChecked: () => Promise<void>
}

interface Queryable {
  execute: (this: object, request: { readonly sql: string }) => Promise<unknown>
}

/** Passes each call on to the driver in its private field. */
interface Driver extends Queryable {
  connect(binding: object): Promise<void>
  acquireConnection(): Promise<{ beginTransaction(): Promise<Queryable> }>
}

export interface PoolDriver {
  readonly pool: pg.Pool
  readonly options: { readonly cursorDisabled: boolean }
  acquireClient: (this: PoolDriver) => Promise<pg.PoolClient>
  acquireConnection: (this: PoolDriver) => Promise<HeldConnection>
}

export interface HeldConnection {
  acquireClient(): Promise<pg.PoolClient & { getTransactionStatus(): unknown }>
  destroy: (reason: unknown) => Promise<void>
}

/** @throws ResourceUnfitError */
export function runtimeOf(db: Prisma8): Runtime {
  const runtime = db.runtime?.()
  if (typeof runtime?.ensureSignatureChecked !== 'function' || !db.stack.target.sessionSettings) throw unsupported()
  return runtime
}

/**
 * Finds the driver that has the client's pool, without any I/O. It is the receiver of `execute`, so that method is
 * replaced for one synchronous call. A version that queues its statements there fails this check.
 * @throws ResourceUnfitError
 */
export async function findPoolDriver(db: Prisma8): Promise<PoolDriver> {
  const receivers: Partial<PoolDriver>[] = []
  try {
    const prototype = await queryablePrototype(db)
    const { execute } = prototype
    prototype.execute = async function () {
      return receivers.push(this)
    }
    try {
      runtimeOf(db)
        .driver.execute({ sql: '' })
        .catch(() => undefined)
    } finally {
      prototype.execute = execute
    }
  } catch (cause) {
    throw unsupported({ cause })
  }
  const [{ pool, options, acquireClient, acquireConnection } = {}] = receivers
  if (!isPool(pool) || options?.cursorDisabled === undefined || !acquireClient || !acquireConnection)
    throw unsupported()
  return receivers[0] as PoolDriver
}

/** The base class of drivers is not exported. Transactions extend it too, so this begins one on a stub. */
async function queryablePrototype(db: Prisma8): Promise<Queryable> {
  const doNothing = async (): Promise<void> => undefined
  const client = Object.assign(new EventEmitter(), { connect: doNothing, query: doNothing })
  const sample = db.stack.driver.create()
  await sample.connect({ kind: 'pgClient', client })
  const connection = await sample.acquireConnection()
  const transaction = await connection.beginTransaction()
  if (!('acquireClient' in transaction)) throw new TypeError('A connection of Prisma has no method acquireClient.')
  return findDefiningPrototype(transaction, 'execute') as Queryable
}

function unsupported(options?: ErrorOptions): ResourceUnfitError {
  return new ResourceUnfitError(
    'This Prisma client has no pool, or uses it in a way that Verdict does not know, so its queries cannot join transactions. Create it with version 8.0 of @prisma/orm-postgres/runtime, as postgres({ contract, url }) or postgres({ contract, pg: new Pool(…) }): docs/guides/prisma.md#prisma-8.',
    options,
  )
}
