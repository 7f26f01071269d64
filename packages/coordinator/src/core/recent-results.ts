import type { Digest, Payload, TransactionId } from '@verdict/protocol'
import { BoundedMap } from '@verdict/runtime/internal'
import { bytesOf, type Results } from './waiter.ts'

/** What one entry costs beside its values: id, maps and arrays. */
const entryBytes = 512

/**
 * Results of decided transactions. Clients may request them again, because a reply was lost or the leader has changed.
 * Limited in bytes; the oldest are deleted first. `Key` names a transaction, or one with its list.
 */
export class RecentResults<Key extends TransactionId | Digest = TransactionId> {
  readonly #results: BoundedMap<Key, Results>

  constructor(limitBytes: number) {
    this.#results = new BoundedMap(limitBytes, (results) => entryBytes + bytesOf(results))
  }

  get(id: Key): Results | undefined {
    return this.#results.get(id)
  }

  /** Keeps the results of a transaction, if they are complete. */
  keep(id: Key, results: Results): void {
    if (this.#results.has(id) || results.some((values) => values === undefined)) return
    // Copied, because the received values are views that would keep the whole message in memory.
    const copies = results.map((values) => values?.map((value) => new Uint8Array(value) as Payload))
    this.#results.set(id, copies)
  }

  /** The record of the transaction was deleted. */
  drop(id: Key): void {
    this.#results.delete(id)
  }
}
