// The internals of Prisma on which Verdict relies. prisma-probe.ts checks at each start that they still behave as
// expected.
import { ResourceUnfitError } from '@verdict/participant'

export interface PrismaClient {
  $transaction: (this: unknown, work: unknown, ...options: readonly unknown[]) => Promise<unknown>
  $executeRawUnsafe(text: string): unknown
  /** Added by `@prisma/extension-read-replicas`. Returns a random replica. */
  $replica?(): PrismaClient
  /** The client without extensions, from which all extended clients inherit. */
  readonly _originalClient?: PrismaClient
  /** Sends a query once it is awaited. */
  _request?: (...args: readonly unknown[]) => Promise<unknown>
  readonly _engine?: { readonly name?: string }
  readonly _engineConfig?: { readonly adapter?: AdapterFactory }
  readonly _requestHandler?: { readonly dataloader?: Partial<Loader> }
}

/** An instance of `PrismaPg`. */
export interface AdapterFactory {
  readonly adapterName: string
  /** The pool that the service has passed to the adapter, if any. */
  readonly externalPool?: unknown
  connect: () => Promise<Adapter>
}

export interface Adapter {
  startTransaction: (this: Adapter, ...options: readonly unknown[]) => Promise<unknown>
  underlyingDriver(): unknown
}

/** Collects the requests of one tick, and sends them together. */
export interface Loader {
  readonly options: object
  request: (this: Loader, request: unknown) => Promise<unknown>
}

export interface PrismaParts {
  readonly root: PrismaClient
  readonly factory: AdapterFactory
  readonly loader: Loader
}

/** The client without its extensions. */
export const rootOf = (client: PrismaClient): PrismaClient => client._originalClient ?? client

/** @throws ResourceUnfitError if the client's queries cannot join transactions */
export function partsOf(client: PrismaClient): PrismaParts {
  const root = rootOf(client)
  const factory = root._engineConfig?.adapter
  const loader = root._requestHandler?.dataloader
  if (root._engineConfig === undefined) throw unknownPrisma()
  if (factory !== undefined && factory.adapterName !== '@prisma/adapter-pg') throw otherAdapter(factory.adapterName)
  if (factory === undefined || root._engine?.name !== 'ClientEngine') throw nativeEngine()
  if (typeof loader?.request !== 'function' || loader.options === undefined) throw unknownPrisma()
  return { root, factory, loader: loader as Loader }
}

function otherAdapter(name: string): ResourceUnfitError {
  const remedy = /mariadb|planetscale/.test(name)
    ? 'On MySQL and MariaDB, pass a pool of mysql2 instead, and send the queries of transactions through that pool.'
    : 'On PostgreSQL, create the client with new PrismaClient({ adapter: new PrismaPg({ connectionString }) }).'
  return new ResourceUnfitError(
    `This Prisma client uses ${name}, but only queries through @prisma/adapter-pg can join transactions. ${remedy}`,
  )
}

function nativeEngine(): ResourceUnfitError {
  return new ResourceUnfitError(
    'This Prisma client uses the native engine or Accelerate, whose queries cannot join transactions. Use a version of Prisma from 6.16 to 7.10, and pass the adapter @prisma/adapter-pg to the client. With Prisma 6, also set engineType = "client" in the generator: docs/guides/prisma.md#requirements.',
  )
}

export function unknownPrisma(): ResourceUnfitError {
  return new ResourceUnfitError(
    'This Prisma client sends its queries in a way that Verdict does not know, so a query could run in the wrong transaction. Pass the PrismaClient itself, in a version from 6.16 to 7.10, or give each transaction its own client with follow: docs/guides/parts.md#prisma-with-follow.',
  )
}
