import { mkdirSync } from 'node:fs'
import { copyFile, open as openFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { describeDiskError } from '@verdict/runtime'
import { open } from 'lmdb'
import type { ReplicaId } from '../../core/log/entry.ts'
import { StoreError } from '../../core/log/errors.ts'
import { checkValuesWithPauses } from '../digest.ts'
import { type Digests, uninitialised } from '../record.ts'
import { makeRestoredStore, type SuccessorStore } from '../restored-store.ts'
import { useCopy } from './copy-request.ts'
import { dataFile, holdsData, openOwned, withDamageNamed } from './database.ts'
import { copyDatabase, LmdbEngine } from './engine.ts'
import { defaultMaxMapBytes } from './store.ts'

/**
 * Makes a consistent copy of a replica's store, even while the replica is running in another process. The copy is
 * written to the replica's own disk first, so a slow target does not delay the replica.
 * @throws StoreError if the folder contains no store, the store is damaged, or the copy cannot be written.
 */
export async function copyLmdbStore(from: string, to: string): Promise<void> {
  const isFromReplica = await copyUncheckedLmdbStore(from, to)
  // A running replica has checked its own copy, so any damage has happened on the way.
  await checkWrittenCopy(to, isFromReplica ? to : from)
}

/**
 * Like `copyLmdbStore`, but leaves the check of the written file to the caller. Returns whether a running replica has
 * made the copy.
 */
export async function copyUncheckedLmdbStore(from: string, to: string): Promise<boolean> {
  let isCopied = false
  await writeCopy(from, to, async () => {
    isCopied = await useCopy(from, (copy) => copyFile(copy, join(to, dataFile)))
    if (!isCopied) await copyDirectly(from, to)
  })
  return isCopied
}

/**
 * Checks the values of a copy, and returns their digests. A damaged copy is removed, so that it cannot be taken for a
 * backup.
 * @param blamed the store that an error names
 */
async function checkWrittenCopy(path: string, blamed: string): Promise<Digests> {
  const engine = new LmdbEngine(path, openOwned(path), defaultMaxMapBytes)
  try {
    return await checkValuesWithPauses(engine, blamed, engine.pause).finally(() => engine.close())
  } catch (error) {
    await rm(join(path, dataFile), { force: true })
    throw withDamageNamed(blamed, error)
  }
}

async function writeCopy(from: string, to: string, write: () => Promise<void>): Promise<void> {
  if (!holdsData(from)) throw uninitialised({ group: 'any', replica: 'any' as ReplicaId, members: [] }, from)
  mkdirSync(to, { recursive: true })
  try {
    await write()
    for (const path of [join(to, dataFile), to]) {
      await using file = await openFile(path, 'r')
      await file.sync()
    }
  } catch (cause) {
    throw new StoreError(
      'failed',
      `The store in ${from} cannot be copied to ${to}: ${describeDiskError(cause, to)}. Check that there is free space, and that this process can read the ` +
        'source and write to the target.',
      { cause },
    )
  }
}

/**
 * Copies a store that no process has open, or whose replica has not replied to the request for a copy. Such a replica
 * cannot reuse any page during the copy.
 */
async function copyDirectly(from: string, to: string): Promise<void> {
  const options = {
    path: from,
    readOnly: true,
    noSubdir: false,
    encoding: 'binary',
    keyEncoding: 'binary',
    maxDbs: 1,
  } as const
  const database = open<Buffer, Buffer>(options)
  try {
    await copyDatabase(database, from, to)
  } finally {
    await database.close()
  }
}

/**
 * Creates the store of a new single-replica group from a copy of another replica's store. The old and new groups must
 * never run at the same time. Anything that the old group decided after the copy was made is lost. The result lists the
 * entries that may or may not have been committed.
 * @throws StoreError when there is nothing to copy, or the copy cannot be read or written.
 */
export async function succeedLmdbStore({
  from,
  path,
  replica,
}: {
  readonly from: string
  readonly path: string
  readonly replica: ReplicaId
}): Promise<SuccessorStore> {
  await writeCopy(from, path, () => copyDirectly(from, path))
  const digests = await checkWrittenCopy(path, from)
  const engine = new LmdbEngine(path, openOwned(path), defaultMaxMapBytes)
  try {
    return await makeRestoredStore(engine, replica, digests)
  } finally {
    await engine.close()
  }
}
