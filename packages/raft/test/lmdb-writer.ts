// Writes batches to the LMDB store in the given folder as fast as possible, and prints each that is on disk, until a
// test kills it.
import { writeSync } from 'node:fs'
import type { LogIndex, Term } from '../src/core/log/entry.ts'
import { openLmdbStore } from '../src/store/lmdb/store.ts'
import { batchOf, entryAt, identity } from './store-samples.ts'

const path = process.argv[2]
if (path === undefined) throw new Error('Expected the folder of a store.')
const store = await openLmdbStore({ ...identity, path })
for (let term = store.state.hardState.term + 1; ; term++) {
  // Sometimes a new leader removes the last entry.
  const first = Math.max(1, store.lastIndex + 1 - (term % 5 === 0 ? 1 : 0))
  const entries = Array.from({ length: 1 + (term % 7) }, (_, index) => entryAt(first + index, term))
  const hardState = { term: term as Term, votedFor: identity.replica }
  const changes = new Map([['last', Buffer.from(`${term}`)]])
  await store.write(batchOf({ hardState, entries, appliedIndex: (first - 1) as LogIndex, changes }))
  writeSync(1, `${term} ${store.lastIndex}\n`)
}
