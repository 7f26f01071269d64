import type { StoreFinding } from '@verdict/protocol'

/** A limit on the connections of a server, a database or a role. */
export interface ConnectionLimit {
  /** What sets it: `max_connections`. */
  readonly what: string
  readonly most: number
  readonly taken: number
}

/** The server has free connections, but they are reserved for ending branches. */
export class ScarceConnectionsError extends Error {
  override readonly name = 'ScarceConnectionsError'

  /** @param database its name in messages, such as `PostgreSQL` */
  constructor(database: string, { what, most, taken }: ConnectionLimit) {
    super(
      `${database} has no connection to spare for another branch: ${taken - 1} of ${most} are in use, and a fifth is reserved for finishing prepared branches. Raise ${what}, or run fewer instances`,
    )
  }
}

/** The limits of which so much is used that new branches may wait or be refused, for an operator. */
export function findScarceConnections(limits: readonly ConnectionLimit[]): readonly StoreFinding[] {
  return limits
    .filter(({ taken, most }) => taken > most - most / 5)
    .map(({ what, taken, most }) => ({
      severity: 'warning',
      what: `${taken} of ${most} connections are in use. A fifth is reserved for finishing prepared branches, so new branches may wait or be refused.`,
      cure: `Raise ${what}, or run fewer instances.`,
    }))
}
