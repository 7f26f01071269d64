import {
  type KnownStore,
  type OwnerName,
  ownerName,
  type ParticipantName,
  type RememberedStore,
  type Resolution,
  type Token,
} from '@verdict/protocol'
import { maxLeftStores } from '@verdict/protocol/internal'
import type { StateSpace } from '@verdict/raft'
import { formatOf, leftStoresFormat } from './format.ts'
import { type ReadableSpace, StoredValue } from './stored-value.ts'

const prefix = 'store/'

const stores = new StoredValue<RememberedStore, [ParticipantName]>((participant) => `${prefix}${participant}`)

/**
 * Only moves in format 4 or later count. A service may still run on a store that was marked as left before, and an
 * upgrade must not stop it.
 */
const leftStores = new StoredValue<readonly KnownStore[], [ParticipantName]>((participant) => `left/${participant}`)

const stopMarks = new StoredValue<true, [ParticipantName]>((participant) => `stopped/${participant}`)

/** The owner under which a restore records its moves. */
export const restoreOwner: OwnerName = ownerName('restore')

/** No decision may depend on this, because the stores that earlier releases wrote lack it. */
const lastMoves = new StoredValue<Resolution, [ParticipantName]>((participant) => `moved/${participant}`)

/** The move that has led a participant to the store that it uses now. */
export function lastMoveOf(space: ReadableSpace, participant: ParticipantName): Resolution | undefined {
  return lastMoves.get(space, participant)
}

/** The participants for which a group remembers a store. */
export function participantsWithStores(space: ReadableSpace, limit: number): readonly ParticipantName[] {
  return space.list(prefix, limit).map(([key]) => key.slice(prefix.length) as ParticipantName)
}

/** The store that a group remembers for a participant (rule R9). */
export function storeOf(space: ReadableSpace, participant: ParticipantName): RememberedStore | undefined {
  return stores.get(space, participant)
}

/** The stores that a participant has left, the latest last. */
export function leftStoresOf(space: ReadableSpace, participant: ParticipantName): readonly KnownStore[] {
  return leftStores.get(space, participant) ?? []
}

export function hasLeftStore(space: ReadableSpace, participant: ParticipantName, mark: Token): boolean {
  return leftStoresOf(space, participant).some((left) => left.mark === mark)
}

/**
 * The remembered store, if the participant may not use the one with this fingerprint: it has left that store, or has
 * not left the remembered one.
 */
export function otherStoreOf(
  space: ReadableSpace,
  participant: ParticipantName,
  mark: Token,
): RememberedStore | undefined {
  const remembered = storeOf(space, participant)
  if (hasLeftStore(space, participant, mark)) return remembered
  return remembered?.mark === mark || remembered?.left !== undefined ? undefined : remembered
}

/**
 * Remembers a store, unless the group refuses it. The mark that the last one was left stays until another store
 * replaces it.
 */
export function rememberStore(space: StateSpace, participant: ParticipantName, { mark, text }: KnownStore): void {
  const remembered = storeOf(space, participant)
  if (remembered?.mark === mark || otherStoreOf(space, participant, mark) !== undefined) return
  if (remembered !== undefined) addLeftStore(space, participant, remembered)
  if (remembered?.left !== undefined) lastMoves.put(space, remembered.left, participant)
  stores.put(space, { mark, text }, participant)
}

/** Records an operator's statement that the participant has left this store. It does not affect any other store. */
export function leaveStore(space: StateSpace, participant: ParticipantName, from: Token, left: Resolution): void {
  const remembered = storeOf(space, participant)
  if (remembered === undefined || remembered.mark !== from) return
  addLeftStore(space, participant, remembered)
  if (remembered.left === undefined) stores.put(space, { ...remembered, left }, participant)
}

/**
 * Moves a participant back to the store `to`, which it had left. If its current store `from` is a different one, `from`
 * is recorded as left.
 */
export function returnToStore(space: StateSpace, participant: ParticipantName, from: Token, to: Token): void {
  const remembered = storeOf(space, participant)
  const left = leftStoresOf(space, participant)
  const target = left.find(({ mark }) => mark === to)
  if (target === undefined || remembered?.mark !== from) return
  leftStores.put(
    space,
    left.filter((store) => store !== target),
    participant,
  )
  if (from !== to) addLeftStore(space, participant, remembered)
  if (lastMoveOf(space, participant) !== undefined) lastMoves.delete(space, participant)
  stores.put(space, target, participant)
}

function addLeftStore(space: StateSpace, participant: ParticipantName, { mark, text }: KnownStore): void {
  if (formatOf(space) < leftStoresFormat || hasLeftStore(space, participant, mark)) return
  leftStores.put(space, [...leftStoresOf(space, participant), { mark, text }].slice(-maxLeftStores), participant)
}

/**
 * Whether the last instance of a participant has stopped as planned. No decision may depend on this, because the stores
 * that earlier releases wrote lack the mark.
 */
export function isMarkedStopped(space: ReadableSpace, participant: ParticipantName): boolean {
  return stopMarks.get(space, participant) !== undefined
}

export function markStopped(space: StateSpace, participant: ParticipantName, hasStopped: boolean): void {
  if (hasStopped) stopMarks.put(space, true, participant)
  else stopMarks.delete(space, participant)
}
