import { type Dirent, existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { CommandError } from '@verdict/admin'
import { readText } from '@verdict/runtime'
import { manifestFile } from '../store/manifest.ts'
import { hasStore, storeLocation } from '../store/store-location.ts'

/** The file in a server's volume by which a repeated `verdict restore` continues. */
export const restoreFile = 'restore.json'

/** Levels of folders that are searched for a misplaced restore. A volume may be a disk with many other files. */
const maxDepth = 4

/**
 * Checks that the volume has no unfinished `verdict restore`. The restore creates the store last, so a server that
 * started before then would found a new, empty group.
 * @throws Error if a restore has begun in this volume and has not created the store
 */
export function refuseUnfinishedRestore(data: string, name: string): void {
  const file = join(data, restoreFile)
  if (!existsSync(file) || hasStore(storeLocation(data, name))) return
  const step = readStep(file)
  if (step === 'done') return
  throw new Error(
    step === undefined
      ? `${file} is empty or damaged, and ${data} has no store, so \`verdict restore\` may not have finished. Delete the file, and repeat that command with empty databases.`
      : `\`verdict restore\` has not finished in ${data}. Repeat that command, or delete ${file} to abandon it.`,
  )
}

function readStep(file: string): unknown {
  const text = readText(file)
  try {
    return JSON.parse(text).step
  } catch {
    return undefined
  }
}

/**
 * Checks that a volume without a store has no restore in one of its subfolders, where no server would find it.
 * @param isIgnored whether a restore in this folder is harmless
 * @throws CommandError
 */
export function refuseMisplacedRestore(data: string, name: string, isIgnored?: (folder: string) => boolean): void {
  if (hasStore(storeLocation(data, name))) return
  // `verdict group restore` writes no file of its own.
  const hasRestore = (folder: string): boolean =>
    existsSync(join(folder, restoreFile)) ||
    (folder === join(data, name) && existsSync(join(folder, manifestFile)) && hasStore(storeLocation(folder, name)))
  // The search follows no links, but the folder for the store may be one.
  const folders = [join(data, name), ...subfoldersOf(data, maxDepth)]
  const found = folders.find((folder) => hasRestore(folder) && !isIgnored?.(folder))
  if (found === undefined) return
  throw new CommandError(
    'usage',
    `${found} has the result of \`verdict restore\` or \`verdict group restore\`, but this server's volume is ${data}, so it could start an empty group. If that is your only restore, start the server with --data ${found}, or move the content of that folder to ${data}. Otherwise move that folder out of the volume.`,
  )
}

function subfoldersOf(folder: string, depth: number): readonly string[] {
  if (depth === 0) return []
  return entriesOf(folder)
    .filter((entry) => entry.isDirectory())
    .map(({ name }) => join(folder, name))
    .flatMap((path) => [path, ...subfoldersOf(path, depth - 1)])
}

/** A folder that cannot be read, such as `lost+found`, counts as empty. */
function entriesOf(folder: string): readonly Dirent[] {
  try {
    return readdirSync(folder, { withFileTypes: true })
  } catch {
    return []
  }
}
