// Appends entries to the LMDB store in the given folder, some synchronously, and prints the last index after each
// write, until a test kills it.
import { writeSync } from 'node:fs'
import { openLmdbStore } from '../src/store/lmdb/store.ts'
import { batchOf, entryAt, identity } from './store-samples.ts'

const path = process.argv[2]
if (path === undefined) throw new Error('Expected the folder of a store.')
const store = await openLmdbStore({ ...identity, path })
for (let write = 0; ; write++) {
  const entries = Array.from({ length: 1 + (write % 3) }, (_, index) => entryAt(store.lastIndex + 1 + index, 1))
  await store.write(batchOf({ entries }), write % 2 === 0)
  writeSync(1, `${store.lastIndex}\n`)
}
