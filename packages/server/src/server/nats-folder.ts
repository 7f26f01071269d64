// The temporary folder with the configuration of `nats-server`, and the private key of its certificate.
import { existsSync, lstatSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { CommandError } from '@verdict/admin'
import { Ownership } from '@verdict/runtime'

const prefix = 'verdict-nats-'

/** The server holds a kernel lock on this file, which is visible from every network and PID namespace. */
const lockFile = 'server.lock'

/** The folder is not on the volume, because the key must not get into a snapshot of it. */
export class NatsFolder {
  readonly path: string = mkdtempSync(join(tmpdir(), prefix))
  /** The configuration of `nats-server`. */
  readonly configurationFile: string = join(this.path, 'server.conf')
  #ownership: Ownership | undefined

  /**
   * Locks the folder, and creates it again if it was deleted. Its name is known by then, so another user may have taken
   * it. Call this before each write.
   */
  claim(): void {
    mkdirSync(this.path, { recursive: true, mode: 0o700 })
    if (!isOwnFolder(this.path))
      throw new CommandError(
        'failure',
        `The temporary folder ${this.path} does not belong to this server. Delete it, or restart the server with another TMPDIR.`,
      )
    if (existsSync(join(this.path, lockFile))) return
    this.release()
    try {
      // The file gets its name only when it is locked, so that no other server finds it free in between.
      const unnamed = join(this.path, `${lockFile}.new`)
      this.#ownership = new Ownership(unnamed)
      renameSync(unnamed, join(this.path, lockFile))
    } catch {
      // Some file systems have no locks. The folder still works, but no other server will remove it.
    }
  }

  release(): void {
    this.#ownership?.release()
  }
}

/**
 * Removes the folders that remain if all processes of a server were killed at once. A free lock proves that the server
 * has ended. Its NATS may live on, but reads the files again only on a signal from that server. A folder without a lock
 * file stays, because its server may be starting, or its file system may have no locks.
 */
export function removeAbandonedFolders(): void {
  for (const folder of listNatsFolders(tmpdir())) {
    try {
      if (!isOwnFolder(folder) || !existsSync(join(folder, lockFile))) continue
      new Ownership(join(folder, lockFile)).release()
      // The lock file goes last, so that the next server finishes the removal if this process is killed.
      for (const name of readdirSync(folder))
        if (name !== lockFile) rmSync(join(folder, name), { recursive: true, force: true })
      rmSync(folder, { recursive: true })
    } catch {
      // The folder's server is running, or another process is removing the folder.
    }
  }
}

function listNatsFolders(parent: string): readonly string[] {
  try {
    return readdirSync(parent).flatMap((name) => (name.startsWith(prefix) ? [join(parent, name)] : []))
  } catch {
    return [] // some systems let users create temporary files, but not list them
  }
}

function isOwnFolder(path: string): boolean {
  const found = lstatSync(path)
  return found.isDirectory() && found.uid === process.geteuid?.()
}
