import { hash } from 'node:crypto'
import type { KeyClaim, NewKey } from '@verdict/participant'
import { type CallKey, decodeValue, type Payload, type TransactionId } from '@verdict/protocol'
import { encodeData, type Write } from './codec.ts'
import type { Change, Environment } from './environment.ts'
import { isReserved, reservedPrefix } from './key.ts'
import type { LockTable } from './locks.ts'
import type { Transaction } from './transaction.ts'

type KeyRow = Omit<Extract<KeyClaim, { kind: 'stored' }>, 'kind'>

/** Times are padded to this length, so that they sort as text. */
const timeDigits = 16

/**
 * The idempotency keys of a store. The space `idempotency` has their rows by hash, and `expiry` is an index whose
 * entries are named by the time of expiry followed by the hash.
 *
 * Until the commit, a key is an ordinary lock and an ordinary write of its branch, under a reserved name. So the format
 * is unchanged, and a release before 0.8 that finishes the branch commits the key too, though among the user's data.
 */
export class IdempotencyKeys {
  readonly #environment: Environment
  readonly #locks: LockTable<Transaction>
  readonly #wallMs: () => number

  constructor(environment: Environment, locks: LockTable<Transaction>, wallMs: () => number) {
    this.#environment = environment
    this.#locks = locks
    this.#wallMs = wallMs
  }

  /** Checks the lock before the row, because a row may not be durable while its writer holds the lock. */
  claim(transaction: Transaction, hash: string): KeyClaim {
    const lock = `idempotency ${hash}`
    if (this.#locks.isHeldByOther(transaction, lock)) return { kind: 'busy' }
    const stored = this.#environment.get('idempotency', hash)
    if (stored) return { kind: 'stored', ...(decodeValue(stored) as KeyRow) }
    void this.#locks.acquire(transaction, lock, 'exclusive', 0) // a free lock is granted synchronously
    return { kind: 'claimed' }
  }

  /** Adds the key to the writes of a branch. False if another branch holds the key, or has committed it. */
  add(transaction: Transaction, id: TransactionId, { hash, fingerprint, value, keepMs }: NewKey): boolean {
    if (this.claim(transaction, hash).kind !== 'claimed') return false
    const row: KeyRow = { id, fingerprint, value }
    transaction.putReserved(reservedPrefix + formatTime(this.#wallMs() + keepMs) + hash, encodeData(row))
    return true
  }

  /** Whether a forwarded call is remembered. */
  hasCall(key: CallKey): boolean {
    return this.#environment.get('idempotency', markOf(key)) !== undefined
  }

  /**
   * Records that a forwarded call was received, so that a duplicate does not run again (rule R31). The record is an
   * idempotency key with an empty transaction id. Returns false if another branch holds or has committed that key.
   */
  addCall(transaction: Transaction, key: CallKey, keepMs: number): boolean {
    return this.add(transaction, '' as TransactionId, {
      hash: markOf(key),
      fingerprint: '',
      value: new Uint8Array() as Payload,
      keepMs,
    })
  }

  /** Returns the transactions that have a key. It reads all keys. */
  findOf(ids: readonly TransactionId[]): readonly TransactionId[] {
    const wanted = new Set(ids)
    const found: TransactionId[] = []
    for (const { value } of this.#environment.range('idempotency', {})) {
      const { id } = decodeValue(value) as KeyRow
      if (wanted.has(id)) found.push(id)
    }
    return found
  }

  /** Needs no lock: a key is written again only after it is gone, and writes take effect in their order. */
  async deleteExpired(limit: number): Promise<number> {
    const entries: string[] = []
    for (const { key } of this.#environment.between('expiry', '', formatTime(this.#wallMs()))) {
      if (entries.length >= limit) break
      entries.push(key)
    }
    if (entries.length > 0) await this.#environment.write(entries.flatMap((entry) => keyChanges(entry, null)))
    return entries.length
  }

  /** Moves the keys that an earlier release has committed out of the user's data. There is one for each such branch. */
  async migrate(): Promise<void> {
    const changes = [...this.#environment.range('data', { prefix: reservedPrefix })]
      .filter(({ key }) => isReserved(key))
      .flatMap(({ key, value }): Change[] => [{ space: 'data', key, value: null }, ...changesOfWrite([key, value])])
    if (changes.length > 0) await this.#environment.write(changes)
  }
}

/** The changes that commit one write of a branch. */
export function changesOfWrite([key, value]: readonly [string, Write]): readonly Change[] {
  return isReserved(key) ? keyChanges(key.slice(reservedPrefix.length), value) : [{ space: 'data', key, value }]
}

function keyChanges(entry: string, row: Write): readonly Change[] {
  return [
    { space: 'idempotency', key: entry.slice(timeDigits), value: row },
    { space: 'expiry', key: entry, value: row && Uint8Array.of(0) },
  ]
}

/**
 * Returns the hash under which a forwarded call is recorded. The prefix keeps it apart from the idempotency keys of
 * clients. These hashes are stored, so the prefix must never change.
 */
function markOf(key: CallKey): string {
  return hash('sha256', `(received) ${key}`)
}

function formatTime(wallMs: number): string {
  return String(Math.floor(wallMs)).padStart(timeDigits, '0')
}
