// The temporary folder with the configuration of `nats-server`, and the private key of its certificate.
import { lstatSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { CommandError } from '@verdict/admin'

const prefix = 'verdict-nats-'

export const configurationFile = 'nats.conf'

/** The folder is not on the volume, because the key must not get into a snapshot of it. */
export function createNatsFolder(): string {
  return mkdtempSync(join(tmpdir(), prefix))
}

/** Creates the folder again if it was deleted. Its name is known by then, so another user may have taken it. */
export function ensurePrivateFolder(folder: string): void {
  mkdirSync(folder, { recursive: true, mode: 0o700 })
  if (!isOwnFolder(folder))
    throw new CommandError(
      'failure',
      `The temporary folder ${folder} does not belong to this server. Delete it, or restart the server with another TMPDIR.`,
    )
}

/**
 * Removes the folders of earlier servers with the same route address, which remain if all their processes were killed
 * at once. Call it only when NATS listens on that address, because this shows that those servers have ended.
 */
export function removeAbandonedFolders(current: string, routeAddress: string): void {
  const parent = dirname(current)
  for (const folder of listNatsFolders(parent)) {
    try {
      if (folder === current || !isOwnFolder(folder)) continue
      const { cluster } = JSON.parse(readFileSync(join(folder, configurationFile), 'utf8'))
      if (cluster.advertise === routeAddress) rmSync(folder, { recursive: true })
    } catch {
      // The folder belongs to another program, or to a server that is just starting or stopping.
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
