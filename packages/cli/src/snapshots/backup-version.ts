import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { CommandError } from '@verdict/admin'
import { messageOf } from '@verdict/protocol/internal'
import { readText } from '@verdict/runtime'

/** The file that describes a backup of the whole system. */
export const backupFile = 'backup.json'

/** The folder of such a backup that has the saved group. */
export const groupFolder = 'group'

/** Increase it when an earlier release would restore a backup wrongly. The files of release 0.4 have no version. */
export const backupVersion = 1

/** @throws CommandError if the folder is a backup of the whole system that this release cannot read */
export function checkBackupVersion(folder: string): void {
  const file = join(folder, backupFile)
  if (!existsSync(file)) return
  const version = readVersion(file)
  if (version === undefined || version === backupVersion) return
  throw new CommandError(
    'failure',
    `${file} has version ${JSON.stringify(version)}, but this release reads backups up to version ${backupVersion}. Restore it with the release that made it, or a later one.`,
  )
}

function readVersion(file: string): unknown {
  try {
    return (JSON.parse(readText(file)) as { readonly version?: unknown }).version
  } catch (cause) {
    const message = `${file} cannot be read: ${messageOf(cause)}. Check that the backup was copied completely.`
    throw new CommandError('failure', message, { cause })
  }
}
