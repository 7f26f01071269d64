/**
 * How `orders` reaches `stock`: by its HTTP route, by that route with a body of several packets, or by a typed
 * operation.
 */
export type OrderKind = 'route' | 'large-route' | 'operation'

/** What `programs/customers.ts` is to send. */
export interface Demand {
  readonly firstId: number
  /** The host names of the instances of `orders`. */
  readonly shops: readonly string[]
  readonly kinds: readonly OrderKind[]
  /** Orders are sent at a steady rate, whether or not earlier ones have ended, or else a fixed number at a time. */
  readonly pace: { readonly perSecond: number } | { readonly atOnce: number }
}

/** An order that has ended, as its customer saw it. Times are those of `Date.now()`. */
export interface Order {
  readonly id: number
  /**
   * The instance of `orders` and the kind. Pauses are measured for each stream, so that one that flows cannot hide one
   * that does not.
   */
  readonly stream: string
  readonly sentMs: number
  readonly endedMs: number
  /** `committed`, `no answer`, or the name of the error. */
  readonly outcome: string
  /** The code of the reason for an abort. */
  readonly code?: string
  readonly message?: string
}

export const isCommitted = ({ outcome }: Order): boolean => outcome === 'committed'
