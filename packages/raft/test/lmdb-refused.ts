// Writes an entry to the LMDB store in the given folder, and closes it when the disk accepts no more writes of the
// named part: pages or root.
import { closeSync, constants, existsSync, openSync, readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { join } from 'node:path'
import { openLmdbStore } from '../src/store/lmdb/store.ts'
import { batchOf, entryAt, identity } from './store-samples.ts'

const [path = '', part] = process.argv.slice(2)
const store = await openLmdbStore({ ...identity, path })
await store.write(batchOf({ entries: [entryAt(store.lastIndex + 1, 1)] }))
for (const descriptor of readdirSync('/proc/self/fd')) {
  const link = join('/proc/self/fd', descriptor)
  if (!existsSync(link) || readlinkSync(link) !== join(path, 'data.mdb')) continue
  const [, flags = ''] = /flags:\s+(\d+)/.exec(readFileSync(`/proc/self/fdinfo/${descriptor}`, 'utf8')) ?? []
  // LMDB writes its root through a separate descriptor.
  const isOfRoot = (Number.parseInt(flags, 8) & constants.O_DSYNC) !== 0
  if (isOfRoot !== (part === 'root')) continue
  closeSync(Number(descriptor))
  if (openSync('/dev/full', 'r+') !== Number(descriptor))
    throw new Error('the descriptor of the store was reused for another file')
}
await store.close()
