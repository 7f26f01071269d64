import { mkdirSync, statfsSync } from 'node:fs'
import { ResourceUnfitError } from '@verdict/participant'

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

/**
 * Creates the folder, and checks that its file system can keep a vote. LMDB maps and locks the file, which network file systems do not
 * support across hosts. A file system in memory loses it in a power cut.
 * @throws ResourceUnfitError
 */
export function checkFileSystem(path: string, durability: 'full' | 'weak'): void {
  mkdirSync(path, { recursive: true })
  if (process.platform !== 'linux') return // the numbers are Linux's
  const type = statfsSync(path).type >>> 0
  const network = networked[type]
  if (network) {
    throw new ResourceUnfitError(
      `The LMDB store ${path} is on ${network}, but LMDB needs a local file system. Use a path on a disk of this machine.`,
    )
  }
  const memory = volatile[type]
  if (memory && durability === 'full') {
    throw new ResourceUnfitError(
      `The LMDB store ${path} is on ${memory}, which loses its data in a power failure. Use a path on a disk, or set durability: 'weak' to accept the loss of prepared transactions.`,
    )
  }
}
