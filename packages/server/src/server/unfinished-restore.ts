import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { readText } from '@verdict/runtime'
import { hasStore, storeLocation } from '../store/store-location.ts'

/** The file in a server's volume by which a repeated `verdict restore` continues. */
export const restoreFile = 'restore.json'

/**
 * Checks that the volume has no unfinished `verdict restore`. The restore creates the store last, so a server that
 * started before then would found a new, empty group.
 * @throws Error if a restore has begun in this volume and has not created the store
 */
export function refuseUnfinishedRestore(data: string, name: string): void {
  const file = join(data, restoreFile)
  if (!existsSync(file) || hasStore(storeLocation(data, name)) || JSON.parse(readText(file)).step === 'done') return
  throw new Error(
    `\`verdict restore\` has not finished in ${data}. Repeat that command, or delete ${file} to abandon it.`,
  )
}
