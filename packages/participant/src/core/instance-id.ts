import { hash } from 'node:crypto'
import { type InstanceId, makeToken, type Token } from '@verdict/protocol'
import type { StoreIdentity } from './row.ts'

// An instance id has 20 characters: a hash of the store, random ones, and a hash of both. The last part marks ids that
// name a store. An id is random throughout if its store has no identity.
const storeLength = 7
const chanceLength = 9
const checkLength = 4

/**
 * Makes the id of one run of a process from 12 random bytes. It includes a hash of the store, so that other instances
 * can check later which store this one used.
 */
export function makeInstanceId(random: Uint8Array, store: StoreIdentity | undefined): InstanceId {
  const id = makeToken<InstanceId>(random)
  if (store?.lineage === undefined) return id
  const named = digestOf(store.lineage, storeLength) + id.slice(0, chanceLength)
  return (named + digestOf(named, checkLength)) as InstanceId
}

/** Whether an instance is known to have used another store. What it committed cannot be found in this one. */
export function usedOtherStore(instance: InstanceId, store: StoreIdentity | undefined): boolean {
  if (store?.lineage === undefined) return false
  const named = instance.slice(0, storeLength + chanceLength)
  if (instance.slice(named.length) !== digestOf(named, checkLength)) return false
  return named.slice(0, storeLength) !== digestOf(store.lineage, storeLength)
}

/** The fingerprint by which a group recognises a store. */
export function fingerprintOf(lineage: string): Token {
  return makeToken<Token>(hash('sha256', lineage, 'buffer'))
}

function digestOf(text: string, length: number): string {
  return makeToken<InstanceId>(hash('sha256', text, 'buffer')).slice(0, length)
}
