import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { readText } from '@verdict/runtime'
import { hasStore, storeLocation } from '../store/store-location.ts'

/** The file in a server's volume by which a repeated `verdict restore` continues. */
export const restoreFile = 'restore.json'

/** @throws Error if a restore has begun in this volume, in which a server would found a new group instead */
export function refuseUnfinishedRestore(data: string, name: string): void {
  const file = join(data, restoreFile)
  if (!existsSync(file) || hasStore(storeLocation(data, name)) || JSON.parse(readText(file)).step === 'done') return
  throw new Error(
    `\`verdict restore\` has not finished in ${data}. Repeat that command, or delete ${file} to abandon it.`,
  )
}
