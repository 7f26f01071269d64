import { cp, mkdir, readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import type { Term } from '../src/core/log/entry.ts'
import { initLmdbStore, openLmdbStore } from '../src/store/lmdb/store.ts'
import { inFolder } from './lmdb-folder.ts'
import { batchOf, entryAt, identity } from './store-samples.ts'

/** The file or folder `filledBy` takes all free space. */
const disk = vi.hoisted(() => ({ freeMiB: 1000, filledBy: '' }))
vi.mock('node:fs', async (original) => {
  const fs = await original<typeof import('node:fs')>()
  const bavail = (): number => (fs.existsSync(disk.filledBy) ? 0 : disk.freeMiB * 256)
  const writeFileSync: typeof fs.writeFileSync = (file, ...content) => {
    if (bavail() === 0) throw Object.assign(new Error('ENOSPC: no space left on device'), { code: 'ENOSPC' })
    fs.writeFileSync(file, ...content)
  }
  return { ...fs, writeFileSync, statfsSync: () => ({ bavail: bavail(), bsize: 4096 }) }
})

test('a store with little free space accepts small writes, and can be opened again after kill -9', () =>
  inFolder(async (path) => {
    await initLmdbStore({ ...identity, path })
    const store = await openLmdbStore({ ...identity, path })
    disk.freeMiB = 8
    const failures: unknown[] = []
    for (let index = 1; index <= 600; index++) {
      const write = store.write(
        batchOf({ hardState: { term: index as Term, votedFor: undefined }, entries: [entryAt(index, 1)] }),
      )
      const error = await write.then(() => undefined, String)
      if (index === 250) await cp(path, `${path}.killed`, { recursive: true })
      if (error === undefined) continue
      failures.push(`write ${index}: ${error}`)
      break
    }
    const opened = await openLmdbStore({ ...identity, path: `${path}.killed` }).then((one) => one.close(), String)
    if (opened !== undefined) failures.push(`opening: ${opened}`)
    disk.freeMiB = 1000
    await store.close()
    expect(failures).toEqual([])
  }))

test("a store on a small disk has no redo log, which would need the database's space", () =>
  inFolder(async (path) => {
    await initLmdbStore({ ...identity, path })
    disk.freeMiB = 60
    const store = await openLmdbStore({ ...identity, path })
    disk.freeMiB = 1000
    for (let index = 1; index <= 3; index++) await store.write(batchOf({ entries: [entryAt(index, 1)] }))
    expect(await readdir(path)).not.toContain('redo')
    expect(store.lastIndex).toBe(3)
    await store.close()
  }))

test('a store on a full disk cannot be opened, reports the reason, and is complete once there is space', () =>
  inFolder(async (path) => {
    await initLmdbStore({ ...identity, path })
    const store = await openLmdbStore({ ...identity, path })
    for (let index = 1; index <= 3; index++) await store.write(batchOf({ entries: [entryAt(index, 1)] }))
    const killed = `${path}.killed`
    await cp(path, killed, { recursive: true })
    await store.close()
    disk.freeMiB = 0
    const message = expect.stringMatching(/cannot be opened: the disk is full; 0 MiB are free/)
    await expect(openLmdbStore({ ...identity, path: killed })).rejects.toMatchObject({ code: 'failed', message })
    disk.freeMiB = 1000
    const again = await openLmdbStore({ ...identity, path: killed })
    expect(again.lastIndex).toBe(3)
    await again.close()
  }))

test('a store that was closed can be opened on a full disk, because its database may have free pages', () =>
  inFolder(async (path) => {
    await initLmdbStore({ ...identity, path })
    disk.freeMiB = 0
    const store = await openLmdbStore({ ...identity, path }).finally(() => {
      disk.freeMiB = 1000
    })
    await store.write(batchOf({ entries: [entryAt(1, 1)] }))
    await store.close()
  }))

test('the state image of a killed process is removed before its store needs the space', () =>
  inFolder(async (path) => {
    await initLmdbStore({ ...identity, path })
    const store = await openLmdbStore({ ...identity, path })
    await store.write(batchOf({ entries: [entryAt(1, 1)] }))
    const killed = `${path}.killed`
    await cp(path, killed, { recursive: true })
    await store.close()
    disk.filledBy = join(killed, 'snapshot-1')
    await mkdir(disk.filledBy)
    const again = await openLmdbStore({ ...identity, path: killed })
    expect(again.lastIndex).toBe(1)
    await again.close()
  }))
