// Sample data for tests of stores. The programs that tests start import it too, so it must not import vitest, which is
// slow to load.
import type { Entry, LogIndex, ReplicaId, Term } from '../src/core/log/entry.ts'
import type { PlacedMembership } from '../src/core/log/membership.ts'
import type { StagedChunk, StateImageHeader } from '../src/core/log/state-image.ts'
import type { StoreBatch, StoreIdentity } from '../src/store/store.ts'

export const identity: StoreIdentity = {
  group: 'shop.aaaa',
  replica: 'n1' as ReplicaId,
  members: ['n1', 'n2', 'n3'] as ReplicaId[],
}

/** The same, of a group on Paxos. */
export const onPaxos: StoreIdentity = { ...identity, consensus: 'paxos' }

export const membership: PlacedMembership = { index: 0 as LogIndex, voters: identity.members, learners: [] }

export function entryAt(index: number, term: number): Entry {
  return { index: index as LogIndex, term: term as Term, kind: 'command', command: Buffer.from(`${term}.${index}`) }
}

export function batchOf(batch: Partial<StoreBatch>): StoreBatch {
  return {
    hardState: { term: 1 as Term, votedFor: undefined },
    appliedIndex: 0 as LogIndex,
    membership,
    entries: [],
    changes: new Map(),
    ...batch,
  }
}

export function headerAt(index: number, term = 3): StateImageHeader {
  const voters = ['n1', 'n2', 'n4'] as ReplicaId[]
  return { index: index as LogIndex, term: term as Term, membership: { index: 2 as LogIndex, voters, learners: [] } }
}

/** A chunk of values that name their origin. */
export function chunkAt(header: StateImageHeader, after: string, keys: readonly string[]): StagedChunk {
  return {
    header,
    after,
    values: keys.map((key) => [key, Buffer.from(`${header.index} ${key}`)]),
    checksum: keys.length,
  }
}
