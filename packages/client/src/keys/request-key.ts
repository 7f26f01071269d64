import { createHash } from 'node:crypto'
import { describeError, kindOf, type OwnerName } from '@verdict/protocol'
import { ClientError } from '../core/errors.ts'
import type { IdempotencyOptions } from '../core/options.ts'

/** Enough for a key of 255 characters, as payment APIs allow, behind the ids of a tenant and a user. */
const maxKeyLength = 512

/** The hashes of a caller's key and fingerprint. They are stored, so the way to compute them must never change. */
export interface RequestKey {
  readonly hash: string
  readonly fingerprint: string
}

/**
 * Whether the options have an idempotency key. A missing header is `undefined` or `null`, depending on the framework.
 */
export function hasKey(options: unknown): boolean {
  return (Object(options).idempotencyKey ?? undefined) !== undefined
}

/**
 * Checks and hashes the key (rules K6, K8). No message contains it.
 * @throws ClientError `bad-idempotency-key`, `bad-option`
 */
export function readKey(owner: OwnerName, options: Partial<IdempotencyOptions> & { readonly id?: string }): RequestKey {
  const { idempotencyKey: given, fingerprint, id } = options
  if (id !== undefined)
    throw new ClientError('bad-option', 'The options id and idempotencyKey cannot be used together. Remove id.')
  const key = Number.isSafeInteger(given) ? String(given) : given
  if (typeof key !== 'string' || key.length === 0 || key.length > maxKeyLength) {
    const found = typeof key === 'string' ? `has ${key.length} characters` : `is ${kindOf(key)}`
    throw new ClientError(
      'bad-idempotency-key',
      `idempotencyKey ${found}: expected a string of 1 to ${maxKeyLength} characters.`,
    )
  }
  try {
    // With the key in it, the hash does not show which requests were equal.
    return { hash: hashOf([owner, key]), fingerprint: hashOf([key, fingerprint]) }
  } catch (error) {
    throw new ClientError(
      'bad-option',
      `fingerprint must be data without cycles, such as the body of a request: ${describeError(error)}`,
    )
  }
}

function hashOf(value: unknown): string {
  return createHash('sha256').update(JSON.stringify(value, canonical)).digest('hex')
}

/** Sorts the fields of objects, and keeps the contents that JSON would drop, such as those of a `Map`. */
function canonical(_name: string, value: unknown): unknown {
  if (typeof value === 'bigint') return `${value}n`
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value
  if (Object.prototype.toString.call(value) === '[object ArrayBuffer]') return [...new Uint8Array(value as ArrayBuffer)]
  if (value instanceof Blob) throw new Error('It contains a Blob or a File. Pass its bytes or a hash of them.')
  if (Symbol.iterator in value) return [...(value as Iterable<unknown>)]
  return Object.fromEntries(Object.entries(value).toSorted(([one], [other]) => (one < other ? -1 : 1)))
}
