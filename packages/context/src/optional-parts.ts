import { sharedValue } from '@verdict/protocol/internal'

/** The parts of Verdict that need another package, and what `startService` calls in each. */
export interface OptionalParts {
  /** Both return the resource for a pool or an ORM instance. */
  postgres?: (database: never) => object
  mysql?: (database: never) => object
  http?: (services: never, options: never) => void
}

/**
 * Each part adds itself when it is loaded. `startService` imports none of them, so that a service's bundler needs only
 * the packages that the service uses.
 */
export const optionalParts: OptionalParts = sharedValue('optional parts', () => ({}))
