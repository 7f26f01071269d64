import { statfsSync } from 'node:fs'
import { open, realpath, stat } from 'node:fs/promises'
import { dirname } from 'node:path'

/** With less free space, a disk may refuse a write for that reason. */
const littleBytes = 64 * 1024 * 1024

/** Numbers of pages, which LMDB appends to the system's message. */
const lmdbDetails = /: Attempting to write page .*/

/**
 * Describes why a disk refused an operation below `path`, with the free space if there is little. If a full disk
 * truncates a write, the system only reports "Input/output error".
 */
export function describeDiskError(error: unknown, path: string): string {
  const reason = error instanceof Error ? error.message : String(error)
  const bytes = freeBytes(path)
  return reason.replace(lmdbDetails, '') + (bytes < littleBytes ? `; ${Math.floor(bytes / 2 ** 20)} MiB are free` : '')
}

/** Returns the free bytes on the disk of this path; infinite when the system does not report it. */
export function freeBytes(path: string): number {
  return diskSpace(path)?.freeBytes ?? Number.POSITIVE_INFINITY
}

/** Returns free and total bytes of the disk of this path; undefined when the system does not report it. */
export function diskSpace(path: string): { readonly freeBytes: number; readonly totalBytes: number } | undefined {
  try {
    const { bavail, blocks, bsize } = statfsSync(path)
    return { freeBytes: bavail * bsize, totalBytes: blocks * bsize }
  } catch {
    return undefined
  }
}

// Magic numbers of statfs(2), from linux/magic.h.
const networked: Readonly<Record<number, string>> = {
  26985: 'NFS',
  20859: 'SMB',
  4283649346: 'CIFS',
  4266872130: 'SMB2',
  16914839: '9P',
  1702057286: 'FUSE',
  12805120: 'Ceph',
}
const volatile: Readonly<Record<number, string>> = { 16914836: 'tmpfs', 2240043254: 'ramfs' }

/** Names the file system of an existing path if it is on the network or in memory. Only Linux reports that. */
export function unfitFileSystem(path: string): {
  readonly network?: string | undefined
  readonly memory?: string | undefined
} {
  if (process.platform !== 'linux') return {}
  const type = statfsSync(path).type >>> 0
  return { network: networked[type], memory: volatile[type] }
}

/**
 * Errors of flushing a folder that are ignored. A process that may not read or write a folder has created no names in
 * it, and some file systems do not flush folders.
 */
const unflushable: readonly unknown[] = [
  'EACCES',
  'EPERM',
  'EROFS',
  'EBADF',
  'EINVAL',
  'ENOSYS',
  'ENOTSUP',
  'EOPNOTSUPP',
]

/**
 * Makes the names in a folder durable, and those on the path to it. After a power cut a new file, or a moved folder,
 * may lack its name although its contents were flushed.
 */
export async function flushNames(folder: string): Promise<void> {
  if (process.platform === 'win32') return // folders cannot be opened there, and need not be
  const { dev } = await stat(folder)
  let below = ''
  let path = await realpath(folder)
  while (path !== below && (await stat(path)).dev === dev) {
    await flushFolder(path)
    ;[below, path] = [path, dirname(path)]
  }
}

async function flushFolder(path: string): Promise<void> {
  try {
    await using folder = await open(path, 'r')
    await folder.sync()
  } catch (error) {
    if (!(error instanceof Error && 'code' in error && unflushable.includes(error.code))) throw error
  }
}
