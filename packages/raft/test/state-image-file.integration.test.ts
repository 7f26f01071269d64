import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, readdirSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { Ownership } from '@verdict/runtime'
import { describe, expect, test, vi } from 'vitest'
import { startOptions } from '../../../infra/servers/process.ts'
import type { LogIndex } from '../src/core/log/entry.ts'
import { copyLmdbStore, initLmdbStore, type LogStore, openLmdbStore, StoreError } from '../src/index.ts'
import { CopyServer } from '../src/store/lmdb/copy-request.ts'
import { StateImages } from '../src/store/state-images.ts'
import type { StorageEngine } from '../src/store/storage-engine.ts'
import { inFolder } from './lmdb-folder.ts'
import { spaceOf } from './state-image-contract.ts'
import { batchOf, entryAt, identity } from './store-samples.ts'

const valueBytes = 100_000
const keys = Array.from({ length: 100 }, (_, at) => `k${String(at).padStart(2, '0')}`)
const stateBytes = valueBytes * keys.length

/** A store in which each write changes the value of every key. */
class FullStore {
  readonly store: LogStore
  readonly #path: string
  #written = 0

  private constructor(store: LogStore, path: string) {
    this.store = store
    this.#path = path
  }

  static async open(path: string, maxMapBytes?: number): Promise<FullStore> {
    await initLmdbStore({ ...identity, path })
    const full = new FullStore(await openLmdbStore({ ...identity, path, ...(maxMapBytes && { maxMapBytes }) }), path)
    await full.rewrite(2)
    return full
  }

  get fileBytes(): number {
    return statSync(join(this.#path, 'data.mdb')).size
  }

  /** Names of the other files in the store's folder. */
  get beside(): readonly string[] {
    return readdirSync(this.#path).filter((name) => name.startsWith('snapshot-') || name.startsWith('copy-'))
  }

  async rewrite(times: number): Promise<void> {
    for (let time = 0; time < times; time++) {
      const index = ++this.#written
      const changes = new Map(keys.map((key) => [key, Buffer.alloc(valueBytes, index)]))
      const compactTo = index > 2 ? { compactTo: (index - 1) as LogIndex } : {}
      await this.store.write(
        batchOf({ entries: [entryAt(index, 1)], appliedIndex: index as LogIndex, changes, ...compactTo }),
      )
    }
  }
}

test('a state image is a separate file: the store reuses its pages while a follower reads it, and the file is removed afterwards', () =>
  inFolder(async (path) => {
    const full = await FullStore.open(path)
    const stateImage = await full.store.writeSnapshot?.()
    const before = full.fileBytes
    await full.rewrite(10)
    expect(full.fileBytes).toBeLessThan(before + 2 * stateBytes)
    const { values, done } = stateImage?.read('k97', 10 * valueBytes) ?? {}
    expect([values?.map(([key, value]) => [key, value[0]]), done]).toEqual([
      [
        ['k98', 2],
        ['k99', 2],
      ],
      true,
    ])
    expect(stateImage?.bytes).toBeGreaterThan(stateBytes)
    expect(full.beside).toHaveLength(1)
    stateImage?.release()
    await vi.waitFor(() => expect(full.beside).toEqual([]))
    await full.store.close()
  }))

test("the size of the store's contents is limited, not that of its file", () =>
  inFolder(async (path) => {
    const full = await FullStore.open(path, 4 * stateBytes)
    const reader = full.store.openSnapshot()
    await full.rewrite(5)
    reader.release()
    expect(full.fileBytes).toBeGreaterThan(4 * stateBytes)
    await full.rewrite(5)
    await full.store.close()
  }))

test('state images of a process that was killed are removed at the next start', () =>
  inFolder(async (path) => {
    await initLmdbStore({ ...identity, path })
    for (const name of ['snapshot-1', 'copy-1234.done']) mkdirSync(join(path, name))
    const store = await openLmdbStore({ ...identity, path })
    expect(readdirSync(path).filter((name) => /^(snapshot|copy)-/.test(name))).toEqual([])
    await store.close()
  }))

test('a copy that cannot be read is removed at once', async () => {
  const removed: string[] = []
  const copy = { path: 'copy', bytes: 1, record: () => undefined, remove: async () => removed.push('copy') }
  const engine = { copy: async () => copy } as unknown as StorageEngine
  await expect(new StateImages(engine, identity.members).write(0)).rejects.toMatchObject({ code: 'damaged' })
  expect(removed).toEqual(['copy'])
})

test('a store that is closed waits for the copy in progress, and begins no other', () =>
  inFolder(async (path) => {
    const full = await FullStore.open(path)
    const results = Promise.allSettled([1, 2].map(async () => await full.store.writeSnapshot?.()))
    await setImmediate() // the first has begun
    await full.store.close()
    expect((await results).map(({ status }) => status)).toEqual(['fulfilled', 'rejected'])
    expect(full.beside).toEqual([])
  }))

test('a copy that was waiting is refused as closed before it touches the folder of the store', () =>
  inFolder(async (path) => {
    const full = await FullStore.open(path)
    mkdirSync(join(path, 'snapshot-2')) // stops a second copy before it can crash the process in LMDB
    const results = Promise.allSettled([1, 2].map(async () => await full.store.writeSnapshot?.()))
    await setImmediate() // the first has begun
    await full.store.close()
    expect((await results)[1]).toMatchObject({ reason: { message: expect.stringContaining('is closed') } })
  }))

describe('a copy for another process', () => {
  test('can be requested while that for a killed process is still being written', () =>
    inFolder(async (path) => {
      mkdirSync(path)
      const server = new CopyServer(path, () => new Promise(() => undefined))
      const isAnswered = (id: string): boolean => existsSync(join(path, `copy-${id}.begun`))
      for (const id of ['1', '2']) {
        const lock = new Ownership(join(path, 'copying'))
        writeFileSync(join(path, `request-${id}`), '')
        await vi.waitFor(() => expect(isAnswered(id)).toBe(true))
        lock.release()
        await vi.waitFor(() => expect(readdirSync(path)).toEqual(['copying']))
      }
      server.stop()
    }))

  test.skipIf(process.platform === 'win32')(
    'is removed when that process is killed, and keeps no page of the store while its disk hangs',
    () =>
      inFolder(async (path) => {
        const full = await FullStore.open(path)
        const before = full.fileBytes
        const to = `${path}.copy`
        mkdirSync(to)
        execFileSync('mkfifo', [join(to, 'data.mdb')]) // blocks writes until it is read
        const program = fileURLToPath(new URL('lmdb-copier.ts', import.meta.url))
        const copying = spawn(process.execPath, [...startOptions, program, path, to], {
          stdio: 'inherit',
        })
        await vi.waitFor(() => expect(full.beside.some((name) => name.endsWith('.done'))).toBe(true))
        await full.rewrite(10)
        expect(full.fileBytes).toBeLessThan(before + 2 * stateBytes)
        copying.kill('SIGKILL')
        await once(copying, 'exit')
        await vi.waitFor(() => expect(full.beside).toEqual([]))
        await full.store.close()
      }),
  )

  test('has all earlier writes, and leaves nothing in the folder of the store', () =>
    inFolder(async (path) => {
      const full = await FullStore.open(path)
      await copyLmdbStore(path, `${path}.copy`)
      await full.store.close()
      const copy = await openLmdbStore({ ...identity, path: `${path}.copy` })
      expect([copy.lastIndex, copy.state.appliedIndex]).toEqual([2, 2])
      expect(copy.list('', 1000).map(([, value]) => value[0])).toEqual(keys.map(() => 2))
      await copy.close()
      expect(full.beside).toEqual([])
    }))

  test('is refused with the reason if it cannot be written', () =>
    inFolder(async (path) => {
      const full = await FullStore.open(path)
      mkdirSync(join(path, 'snapshot-1')) // where it would be written
      const refused = await copyLmdbStore(path, `${path}.copy`).catch((error: unknown) => error)
      expect(refused).toBeInstanceOf(StoreError)
      expect(String(refused)).toContain('EEXIST')
      expect(existsSync(join(`${path}.copy`, 'data.mdb'))).toBe(false)
      expect(spaceOf(full.store)).toHaveLength(keys.length)
      await full.store.close()
    }))
})
