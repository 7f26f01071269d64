import type { KnownStore, ParticipantName, RememberedStore, Resolution, Token } from '@verdict/protocol'
import type { StateSpace } from '@verdict/raft'
import { type ReadableSpace, StoredValue } from './stored-value.ts'

const prefix = 'store/'

const stores = new StoredValue<RememberedStore, [ParticipantName]>((participant) => `${prefix}${participant}`)

const stopMarks = new StoredValue<true, [ParticipantName]>((participant) => `stopped/${participant}`)

/** The participants for which a group remembers a store. */
export function participantsWithStores(space: ReadableSpace, limit: number): readonly ParticipantName[] {
  return space.list(prefix, limit).map(([key]) => key.slice(prefix.length) as ParticipantName)
}

/** The store that a group remembers for a participant (rule R9). */
export function storeOf(space: ReadableSpace, participant: ParticipantName): RememberedStore | undefined {
  return stores.get(space, participant)
}

/** The store that keeps a participant from using the one with this fingerprint: another one, which it has not left. */
export function otherStoreOf(
  space: ReadableSpace,
  participant: ParticipantName,
  mark: Token,
): RememberedStore | undefined {
  const remembered = storeOf(space, participant)
  return remembered?.mark === mark || remembered?.left !== undefined ? undefined : remembered
}

/** Remembers a store, unless the group remembers another one. The mark that the last one was left stays until another store replaces it. */
export function rememberStore(space: StateSpace, participant: ParticipantName, { mark, text }: KnownStore): void {
  if (storeOf(space, participant)?.mark === mark || otherStoreOf(space, participant, mark) !== undefined) return
  stores.put(space, { mark, text }, participant)
}

/** Records an operator's statement that the participant has left this store. It does not affect any other store. */
export function leaveStore(space: StateSpace, participant: ParticipantName, from: Token, left: Resolution): void {
  const remembered = storeOf(space, participant)
  if (remembered === undefined || remembered.mark !== from || remembered.left !== undefined) return
  stores.put(space, { ...remembered, left }, participant)
}

/** Whether the last instance of a participant has stopped as planned. No decision may depend on this, because replicas of earlier releases lack the mark. */
export function isMarkedStopped(space: ReadableSpace, participant: ParticipantName): boolean {
  return stopMarks.get(space, participant) !== undefined
}

export function markStopped(space: StateSpace, participant: ParticipantName, hasStopped: boolean): void {
  if (hasStopped) stopMarks.put(space, true, participant)
  else stopMarks.delete(space, participant)
}
