// A program is a transaction whose first attempt loses a conflict, and the outcome that it must have.
import type { IdempotencyOptions, TransactionOptions } from '@verdict/client'

export interface Account {
  readonly id: string
  readonly cents: number
}

/** The database code of the service that runs the program. Anna's account begins with 100 cents, and Ben's with 50. */
export interface Library {
  /** The option `database` of `startService`. */
  readonly database: object
  readonly inRequest?: (handle: () => Promise<unknown>) => Promise<unknown>
  find(ids: string[]): Promise<readonly Account[]>
  /** Writes Anna's account. */
  setCents(cents: number): Promise<unknown>
  /** The same, in a transaction of the library. */
  setCentsInTransaction(cents: number): Promise<unknown>
  end(): Promise<unknown>
}

export interface Tools<L extends Library> {
  readonly db: L
  readonly transaction: (callback: () => Promise<unknown>) => Promise<unknown>
  /** Calls a route of the stock service. */
  readonly callStock: <Body>(method: 'GET' | 'POST', path: string) => Promise<Body>
  /** Writes in the stock service. In the first attempt, the winner commits and the call loses a conflict. */
  readonly reserve: () => Promise<unknown>
  /** Lets the winner commit in the first attempt, which then loses when it writes the same row. */
  readonly letWinnerCommit: () => Promise<unknown>
}

/** The rows of the service. `cents` and `owner` are those of Anna's account. */
export interface Data {
  readonly cents: number
  readonly owner: string
  readonly entries: readonly number[]
  readonly notes: readonly string[]
}

export type Outcome =
  /** A retry commits. */
  | { readonly commits: Partial<Data> }
  /** The transaction aborts as retryable, and its message has this remedy. */
  | { readonly refusedWith: RegExp }

export interface Program<L extends Library = Library> {
  readonly title: string
  /** The statements of the transaction that wins the conflict. */
  readonly winner?: readonly string[]
  readonly winnerInStock?: string
  /** Set if the first attempt locks the winner's rows, so that the winner commits between the attempts. */
  readonly blocksWinner?: boolean
  /** How many calls of `reserve` lose. The default is 1. */
  readonly conflicts?: number
  /** Further options beside `retry`. The default is `isolationLevel: 'serializable'`. */
  readonly options?: TransactionOptions & Partial<IdempotencyOptions>
  readonly outcome: Outcome
  readonly run: (tools: Tools<L>) => Promise<unknown>
}

export const take30 = "update account set cents = cents - 30 where id = 'anna'"

/** Returns a function that remembers its first result. */
export function once<T>(work: () => Promise<T>): () => Promise<T> {
  let result: Promise<T> | undefined
  return () => (result ??= work())
}
