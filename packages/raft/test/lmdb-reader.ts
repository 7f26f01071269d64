// Opens each store that the arguments name, and prints one line for it: its applied index and a hash of all that it
// holds, or the code of the error. It is a separate process because LMDB can crash on a damaged page.
import { createHash } from 'node:crypto'
import { writeSync } from 'node:fs'
import { plus } from '../src/core/log/entry.ts'
import { StoreError } from '../src/core/log/errors.ts'
import { openLmdbStore } from '../src/store/lmdb/store.ts'
import { identity } from './store-samples.ts'

async function describeStore(path: string): Promise<string> {
  const store = await openLmdbStore({ path, ...identity })
  const values = store.list('', Number.MAX_SAFE_INTEGER).map(([key, value]) => [key, value, store.get(key)])
  const entries = store.read(plus(store.base.index, 1), Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY)
  const hash = createHash('sha256').update(JSON.stringify([store.state, entries, values]))
  await store.close()
  return `${store.state.appliedIndex} ${hash.digest('hex')}`
}

for (const path of process.argv.slice(2)) {
  const line = await describeStore(path).catch((error: unknown) =>
    error instanceof StoreError ? error.code : String(error),
  )
  writeSync(1, `${line}\n`)
}
