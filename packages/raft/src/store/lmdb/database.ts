import { existsSync, readdirSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import {
  checkLmdbFiles,
  DamagedFileError,
  describeDiskError,
  OwnedElsewhereError,
  Ownership,
  reasonOfCommit,
} from '@verdict/runtime'
import { open, type RootDatabase, type RootDatabaseOptionsWithPath } from 'lmdb'
import { StoreError } from '../../core/log/errors.ts'
import { damaged } from '../record.ts'

/**
 * All options that decide whether a resolved promise means "on disk". With these, lmdb 3.5.12 writes a batch's pages,
 * calls fdatasync, writes the new root through a descriptor opened with O_DSYNC, and only then resolves the batch's
 * promise, after both device flushes. `noSync`, `noMetaSync`, `useWritemap` and `mapAsync` would each remove a flush.
 */
const durability = {
  overlappingSync: false,
  noSync: false,
  noMetaSync: false,
  useWritemap: false,
  mapAsync: false,
} as const

/**
 * The initial size of the memory map. It grows automatically, and this size spares a new store the first few resizes.
 */
const initialMapBytes = 64 * 1024 * 1024

// Names in a store's folder. The first is LMDB's own. The lock lies inside the folder, so that a process that reaches
// the store by another path, through a link or in a container, uses the same lock.
export const dataFile = 'data.mdb'

const ownerFile = 'owner'

export type Database = RootDatabase<Buffer, Buffer>

/** The fields of `getStats` that are used here. The lmdb package does not declare their types. */
interface LmdbStats {
  readonly pageSize: number
  readonly treeBranchPageCount: number
  readonly treeLeafPageCount: number
  readonly overflowPages: number
}

/** A database that only this process has open. */
export interface OwnedDatabase {
  readonly database: Database
  readonly ownership: Ownership
}

/** @throws StoreError `failed` when the folder cannot be read. */
export function holdsData(path: string): boolean {
  try {
    return statSync(join(path, dataFile), { throwIfNoEntry: false }) !== undefined
  } catch (cause) {
    throw cannotOpen(path, cause)
  }
}

/** Removes the files and folders of a store whose names begin with `prefix`, as far as the system permits. */
export function removeBeside(path: string, prefix: string): void {
  for (const name of readdirSync(path)) {
    if (!name.startsWith(prefix)) continue
    try {
      rmSync(join(path, name), { recursive: true, force: true })
    } catch {
      // It takes space, but does no harm.
    }
  }
}

/**
 * Whether a process has the store open, or has ended without closing it. Trying the lock would give an exact answer,
 * but a replica that started at that moment would find its store locked.
 */
export function mayBeOpen(path: string): boolean {
  return existsSync(join(path, `${ownerFile}.txt`))
}

/** @throws StoreError `in-use` if another process has the store open. In that case LMDB has not touched the store. */
export function openOwned(path: string): OwnedDatabase {
  const ownership = lockStore(path)
  try {
    return { ownership, database: openDatabase(path) }
  } catch (error) {
    ownership.release()
    throw error
  }
}

/** Returns the size of the used pages. Free pages do not count, because they are reused before the file grows. */
export function bytesInUse(database: Database): number {
  const { pageSize, treeBranchPageCount, treeLeafPageCount, overflowPages } = database.getStats() as LmdbStats
  return pageSize * (treeBranchPageCount + treeLeafPageCount + overflowPages)
}

export async function closeOwned({ ownership, database }: OwnedDatabase): Promise<void> {
  await database.close()
  ownership.release() // last, because the database is closed only now
}

/** Returns the error for a failed write, with lmdb's own reason, which it provides in a separate promise. */
export async function writeFailed(path: string, error: unknown): Promise<StoreError> {
  const cause: unknown = await reasonOfCommit(error)
  return new StoreError(
    'failed',
    `A write to ${path} failed: ${describeDiskError(cause, path)}. The write was not acknowledged. Free disk space or replace the disk, then start ` +
      'the replica again.',
    { cause },
  )
}

function lockStore(path: string): Ownership {
  try {
    return new Ownership(join(path, ownerFile))
  } catch (cause) {
    if (!(cause instanceof OwnedElsewhereError)) throw cannotOpen(path, cause)
    throw new StoreError(
      'in-use',
      `The store in ${path} is in use by ${cause.holder}. Only one process may use a store, because otherwise its replica could vote twice in a ` +
        'term. Stop that process first, or point this one to the store of its own replica.',
      { cause },
    )
  }
}

function openDatabase(path: string): Database {
  const options = {
    path,
    ...durability,
    noSubdir: false, // otherwise depends on a dot in the folder's name
    encoding: 'binary',
    keyEncoding: 'binary',
    mapSize: initialMapBytes,
    maxDbs: 1,
  } as const satisfies RootDatabaseOptionsWithPath & typeof durability
  try {
    checkLmdbFiles(path)
    return open<Buffer, Buffer>(options)
  } catch (cause) {
    throw cannotOpen(path, cause)
  }
}

/** Turns an error with which LMDB reports a broken page into `damaged`. Returns other errors as they are. */
export function withDamageNamed(path: string, error: unknown): unknown {
  const isBrokenPage =
    error instanceof Error && /^MDB_(CORRUPTED|PAGE_NOTFOUND|BAD_TXN|CURSOR_FULL)/.test(error.message)
  return isBrokenPage ? damaged(path, 'a page of data.mdb', error) : error
}

export function cannotOpen(path: string, cause: unknown): StoreError {
  if (cause instanceof DamagedFileError) return damaged(path, 'data.mdb', cause)
  return new StoreError(
    'failed',
    `The store in ${path} cannot be opened: ${describeDiskError(cause, path)}. Check that this process can write to the folder and its files, ` +
      'and that its disk has free space. Then start the replica again.',
    { cause },
  )
}
