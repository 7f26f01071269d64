import { accessSync, closeSync, constants, existsSync, fstatSync, openSync, readSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { flushNames, freeBytes } from './disk.ts'
import { processClock, withTimeLimit } from './time-limit.ts'

/** Space for LMDB's files, with a margin. */
const bytesForFiles = 1024 * 1024

/**
 * Space that one change may take beside its value, because the pages on the path to it are written again. Many changes
 * share them.
 */
const bytesPerChange = 16 * 1024
const bytesOfManyChanges = 16 * 1024 * 1024

// Offsets in a meta page, in the data format of our version of LMDB (mdb.c, MDB_meta). Numbers are in the machine's
// byte order.
const metaBytes = 192
const magic = { at: 24, is: 0xbeefc0de }
const version = { at: 28, is: 2 }
const pageSizeAt = 48
const rootAt = 136
const transactionAt = 152
const noRoot = 2n ** 64n - 1n

/** A file of LMDB is damaged. */
export class DamagedFileError extends Error {
  override readonly name = 'DamagedFileError'
  readonly code = 'damaged-file'
}

/**
 * Checks that LMDB can open the store in this folder, or create one. With files that it cannot use, or without space,
 * LMDB would end the process without a message.
 * @throws DamagedFileError; Error when this process may not write to the files, or the disk is full.
 */
export function checkLmdbFiles(folder: string): void {
  const files = ['data.mdb', 'lock.mdb'].map((name) => join(folder, name))
  const present = files.filter((file) => existsSync(file))
  for (const file of present) accessSync(file, constants.R_OK | constants.W_OK)
  if (present.length < files.length && freeBytes(folder) < bytesForFiles) throw fullDisk()
  const [data] = present
  if (data?.endsWith('data.mdb') && !isWhole(data))
    throw new DamagedFileError(`${data} is damaged, cut short, or of another version of LMDB`)
}

/**
 * Checks that the disk has space for a write of these values; undefined stands for a removed one. If a disk refuses a
 * page of a file above 1 MB, lmdb writes beyond its memory, which can end the process or do worse.
 * @throws Error
 */
export function checkRoomForWrite(
  folder: string,
  values: readonly ({ readonly length: number } | null | undefined)[],
): void {
  const bytes = values.reduce((sum, value) => sum + (value?.length ?? 0), 0)
  const pages = Math.min(values.length * bytesPerChange, bytesOfManyChanges)
  if (freeBytes(folder) < bytesForFiles + 2 * bytes + pages) throw fullDisk()
}

/** The error that a write to a full disk would cause. */
function fullDisk(): Error {
  return Object.assign(new Error('the disk is full'), { code: 'ENOSPC' })
}

/**
 * Makes the present state of a store durable, with its name. After a failed write of a meta page, the disk may have the
 * new page while the system shows the old one, which LMDB has restored. The next write would then overwrite pages of a
 * state that returns after a power cut. Call this as the only owner of the store, before reporting or writing anything.
 */
export async function syncLmdbFile(folder: string): Promise<void> {
  const file = await open(join(folder, 'data.mdb'), 'r+')
  try {
    const metaPages = Buffer.alloc(2 * (readMeta(file.fd, 0)?.pageSize ?? 0))
    await file.read(metaPages, 0, metaPages.length, 0)
    await file.write(metaPages, 0, metaPages.length, 0) // otherwise the system has nothing to flush
    await file.datasync()
  } finally {
    await file.close()
  }
  await flushNames(folder)
}

/** Whether the file has a valid header and reaches as far as its newest root. LMDB recreates an empty file. */
function isWhole(file: string): boolean {
  const descriptor = openSync(file, 'r')
  try {
    const { size } = fstatSync(descriptor)
    if (size === 0) return true
    const first = readMeta(descriptor, 0)
    if (first === undefined) return false
    const second = readMeta(descriptor, first.pageSize)
    if (second === undefined) return false
    const { root, pageSize } = second.transaction > first.transaction ? second : first
    return root === noRoot || (root + 1n) * BigInt(pageSize) <= size
  } finally {
    closeSync(descriptor)
  }
}

function readMeta(descriptor: number, position: number) {
  const bytes = new ArrayBuffer(metaBytes)
  if (readSync(descriptor, new Uint8Array(bytes), 0, metaBytes, position) < metaBytes) return undefined
  const word = (at: number): number => new Uint32Array(bytes, at, 1)[0] ?? 0
  const long = (at: number): bigint => new BigUint64Array(bytes, at, 1)[0] ?? 0n
  if (word(magic.at) !== magic.is || (word(version.at) & 0xffff) !== version.is) return undefined
  return { pageSize: word(pageSizeAt), root: long(rootAt), transaction: long(transactionAt) }
}

/** lmdb provides the reason within the same turn, or never. */
const longestMs = 1_000

/**
 * Returns the reason why an LMDB commit failed. lmdb's error only has the message `Commit failed`, and has a promise
 * that rejects with the reason a moment later. For EPERM it never does, because lmdb uses that number for itself.
 */
export async function reasonOfCommit(error: unknown): Promise<unknown> {
  if (!(error instanceof Error) || !('commitError' in error)) return error
  const commitError = Promise.resolve(error.commitError).then(
    () => error,
    (reason: unknown) => reason,
  )
  const silence = new Error('Operation not permitted', { cause: error })
  return await withTimeLimit(
    processClock,
    longestMs,
    () => commitError,
    () => silence,
  )
}
