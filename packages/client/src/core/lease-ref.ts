/**
 * A reference to a lease that a transaction requires. Pass the lease itself, or its name and token if another process
 * of the same owner holds it.
 */
export interface LeaseRef {
  /** Name of the lock or election. */
  readonly name: string
  readonly token: number
  /** Whether it is the lease of a lock or of an election. A lock by default. */
  readonly kind?: 'lock' | 'election'
}
