import { ResourceUnfitError } from '@verdict/participant'
import type { Durability } from '@verdict/protocol'
import { lookupConnections, phaseTwoConnections } from '../connection/session-pools.ts'
import type { AllowedDurability } from '../database-options.ts'

/** A setting or a right that keeps a server from being used, and how to change it. */
export interface Fault {
  readonly what: string
  readonly cure: string
}

/** The text of an error. */
export function describeFault({ what, cure }: Fault): string {
  return `${what} ${cure}`
}

/** The error for a server that cannot be used. */
export function unfitServer(product: string, message: string, cause?: unknown): ResourceUnfitError {
  const text = `This ${product} server is not configured for durable two-phase commit. ${message}`
  return new ResourceUnfitError(text, cause === undefined ? {} : { cause })
}

/**
 * Returns `full` for a server whose settings cannot lose a vote, and otherwise `weak`.
 * @throws ResourceUnfitError if the server can lose a vote, and the option `durability` is not `weak`
 */
export function durabilityDespite(
  product: string,
  weaknesses: readonly Fault[],
  allowed: AllowedDurability,
): Durability {
  if (weaknesses.length === 0) return 'full'
  if (allowed === 'weak') return 'weak'
  const resource = product === 'PostgreSQL' ? 'postgres' : 'mysql'
  throw unfitServer(
    product,
    `${weaknesses.map(describeFault).join(' ')} To accept this risk, set the option durability: 'weak' of ${resource}(). With startService, pass database: ${resource}(pool, { durability: 'weak' }).`,
  )
}

/** The default limit on the branches of one instance. */
export const defaultCapacity = 64

/** The default size of a pool, and so the number of ordinary transactions that an instance would run. */
const minInitialCapacity = 10

/**
 * Branches take their connections in addition to the service's pool. With a seventh each, the instances of a stalled
 * service leave room for the pools, for the services that they call, and for other applications.
 */
const sharesOfServer = 7

/** The `initialCapacity` of a resource. A configured capacity applies at once, because its owner has planned for it. */
export function initialCapacityOf(maxConnections: number, configured: number | undefined): number {
  return configured ?? Math.max(minInitialCapacity, Math.floor(maxConnections / sharesOfServer))
}

const reservedConnections = 10 // for superusers, migrations, and operators who diagnose a full server

/** How many connections of a server one instance may use for branches. */
export function connectionsForBranches(maxConnections: number): number {
  return maxConnections - phaseTwoConnections - lookupConnections - reservedConnections
}
