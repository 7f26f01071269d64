import { existsSync } from 'node:fs'
import { mkdir, mkdtemp, rename, rm } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'
import { syncLmdbFile } from '@verdict/runtime'
import { type Change, Environment, type Reader, type Space, spaces } from '../environment.ts'
import { backupBatch } from '../limits.ts'

/**
 * Writes what the reader of a snapshot shows to a new folder, with two exceptions. Prepared branches are left out,
 * because the snapshot has verified that none of them was committed. The lineage is left out, so that the group takes
 * the copy for another store until an operator confirms the restore.
 */
export async function writeBackup(reader: Reader, path: string): Promise<void> {
  const folder = resolve(path)
  if (existsSync(folder)) throw new Error(`The backup was not written, because ${folder} exists. Choose a new folder.`)
  await mkdir(dirname(folder), { recursive: true })
  const partial = await mkdtemp(`${folder}.partial-`)
  try {
    const copy = new Environment(partial)
    try {
      for (const space of spaces) if (space !== 'prepared') await copySpace(reader, space, copy)
      await copy.write([{ space: 'meta', key: 'lineage', value: null }])
    } finally {
      await copy.close()
    }
    await rename(partial, folder)
    await syncLmdbFile(folder)
  } finally {
    await rm(partial, { recursive: true, force: true })
  }
}

async function copySpace(reader: Reader, space: Space, copy: Environment): Promise<void> {
  for (let batch = readBatch(reader, space); batch.length > 0; batch = readBatch(reader, space, batch.at(-1)?.key))
    await copy.write(batch)
}

function readBatch(reader: Reader, space: Space, after?: string): readonly Change[] {
  const batch: Change[] = []
  let bytes = 0
  for (const { key, value } of reader.range(space, after === undefined ? {} : { after })) {
    batch.push({ space, key, value })
    bytes += value.length
    if (batch.length >= backupBatch.entries || bytes >= backupBatch.bytes) break
  }
  return batch
}
