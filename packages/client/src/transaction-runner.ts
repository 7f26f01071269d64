import type { KeptTransactionOptions, KeyOptions, SubmitOptions, TransactionOptions } from './core/options.ts'
import type { IdempotentResult } from './keys/keyed-transactions.ts'
import type { PlannedCall, Submitted, ValuesOf } from './submit.ts'
import type { Executed, Replayed } from './transaction.ts'
import type { Registry, Transaction } from './transaction-api.ts'

/** An object that can run transactions: a client, or a lease that the transactions then require. */
export interface TransactionRunner<R extends Registry<R> = object> {
  /**
   * Works like the client's `transaction`. When called on a lease, the transaction commits only if the lease is still
   * held.
   */
  transaction<T>(
    work: (tx: Transaction<R>) => Promise<T> | T,
    options: KeptTransactionOptions,
  ): Promise<Executed<T> | Replayed>
  transaction<T>(
    work: (tx: Transaction<R>) => Promise<T> | T,
    options: TransactionOptions & KeyOptions & { id?: never },
  ): Promise<IdempotentResult<T>>
  transaction<T>(
    work: (tx: Transaction<R>) => Promise<T> | T,
    options?: TransactionOptions & { id?: never },
  ): Promise<Executed<T>>
  /**
   * Works like the client's `submit`. When called on a lease, the transaction commits only if the lease is still held.
   */
  submit<const C extends readonly PlannedCall[]>(
    calls: C,
    options?: SubmitOptions & (KeptTransactionOptions | (TransactionOptions & { readonly id?: never })),
  ): Promise<Submitted<ValuesOf<C>>>
}
