import { copyFileSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { type Manifest, parseManifest } from '@verdict/coordinator'
import { epochOf, newestFormat, raiseFormat } from '@verdict/coordinator/internal'
import { makeId, ownerName } from '@verdict/protocol'
import type { LogIndex, StateSpace } from '@verdict/raft'
import { syncLmdbFile, systemRandom } from '@verdict/runtime'
import { open } from 'lmdb'
import type { Member } from '../../../../infra/servers/member.ts'
import { putRecord } from '../../../../packages/coordinator/src/core/machine/records.ts'
import { advance } from '../../../../packages/coordinator/src/core/machine/retention.ts'
import { type Database, dataFile } from '../../../../packages/raft/src/store/lmdb/database.ts'
import { recordKeys, spaceKey, spacePrefix } from '../../../../packages/raft/src/store/lmdb/key.ts'
import { decision } from '../../soak/simulated.ts'

/**
 * Fills the stores of a group that has never run with settled commits for its whole retention, so that one epoch of
 * them expires with each new epoch. It writes one store without the log, and copies it. Returns the number of records.
 */
export async function fillStores([first, ...others]: readonly Member[], perEpoch: number): Promise<number> {
  if (first === undefined) return 0
  const manifest = parseManifest(readFileSync(join(first.data, 'manifest.json'), 'utf8'))
  const records = await withDatabase(first, (database) => writeRecords(database, manifest, perEpoch))
  for (const member of others) {
    const identity = await withDatabase(member, (database) => database.get(recordKeys.identity))
    if (identity === undefined) throw new Error(`${member.store} has no store.`)
    copyFileSync(join(first.store, dataFile), join(member.store, dataFile))
    await withDatabase(member, (database) => database.putSync(recordKeys.identity, identity))
  }
  return records
}

export function storeBytes({ store }: Member): number {
  return statSync(join(store, dataFile)).size
}

/** Ids arrive in random order within each epoch, as in a running group, so that the pages become equally full. */
function writeRecords(database: Database, { name, incarnation, keptEpochs }: Manifest, perEpoch: number): number {
  const space = spaceOf(database)
  const owner = ownerName('orders')
  let records = 0
  raiseFormat(space, newestFormat, newestFormat)
  for (let epoch = epochOf(space); epoch < keptEpochs; epoch = epochOf(space))
    database.transactionSync(() => {
      for (let left = perEpoch; left > 0; left -= 1) {
        const id = makeId({ group: name, incarnation, epoch, owner, mark: 'once' }, systemRandom.bytes(12))
        const state = { decidedAtMs: Date.now(), settled: true, hazards: [], index: ++records as LogIndex }
        putRecord(space, Object.assign(decision(id, 'committed'), state))
      }
      advance(space, keptEpochs)
    })
  return records
}

function spaceOf(database: Database): StateSpace {
  const keyOf = (key: string): Buffer => spaceKey(spacePrefix(0), key)
  return {
    get: (key) => database.get(keyOf(key)),
    put: (key, value) => database.putSync(keyOf(key), value as Buffer),
    delete: (key) => void database.removeSync(keyOf(key)),
    list: () => [],
  }
}

/** Flushes only once, at the end, so that the disk is idle again before anything is measured. */
async function withDatabase<T>({ store }: Member, use: (database: Database) => T): Promise<T> {
  const options = { noSubdir: false, noSync: true, overlappingSync: false }
  const database = open<Buffer, Buffer>({ path: store, encoding: 'binary', keyEncoding: 'binary', ...options })
  try {
    return use(database)
  } finally {
    await database.close()
    await syncLmdbFile(store)
  }
}
