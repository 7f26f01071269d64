import { hash, randomBytes } from 'node:crypto'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import type { LogIndex } from '../src/core/log/entry.ts'
import { checkValues, checkValuesWithPauses, digestAfter } from '../src/store/digest.ts'
import { copyLmdbStore, succeedLmdbStore } from '../src/store/lmdb/copy.ts'
import { openOwned } from '../src/store/lmdb/database.ts'
import { LmdbEngine } from '../src/store/lmdb/engine.ts'
import { initLmdbStore, inspectLmdbStore, openLmdbStore } from '../src/store/lmdb/store.ts'
import { encodeRuns } from '../src/store/record.ts'
import type { EngineView, EngineWriter } from '../src/store/storage-engine.ts'
import type { LogStore } from '../src/store/store.ts'
import { inFolder } from './lmdb-folder.ts'
import { batchOf, chunkAt, entryAt, headerAt, identity } from './store-samples.ts'

const isDamaged = { code: 'damaged' }

const open = (path: string): Promise<LogStore> => openLmdbStore({ path, ...identity })

function put(store: LogStore, values: Readonly<Record<string, string | undefined>>): Promise<void> {
  const changes = new Map(
    Object.entries(values).map(([key, text]) => [key, text === undefined ? undefined : Buffer.from(text)]),
  )
  return store.write(batchOf({ appliedIndex: store.state.appliedIndex, changes }))
}

/** Gives a test a closed store with one decision, and the first chunk of a state image. */
function withStore(body: (path: string) => Promise<void>): Promise<void> {
  return inFolder(async (path) => {
    await initLmdbStore({ path, ...identity })
    const store = await open(path)
    const chunk = chunkAt(headerAt(9), '', ['received'])
    await store.write(batchOf({ entries: [entryAt(1, 1)], appliedIndex: 1 as LogIndex, chunk }))
    await put(store, { decision: 'committed' })
    await store.close()
    await body(path)
  })
}

/** Changes the last bit of a text, wherever the store's file has it. */
function changeBit(path: string, text: string): void {
  const bytes = readFileSync(join(path, 'data.mdb'))
  for (let at = bytes.indexOf(text); at >= 0; at = bytes.indexOf(text, at + 1)) {
    bytes.writeUInt8(bytes.readUInt8(at + text.length - 1) ^ 1, at + text.length - 1)
  }
  writeFileSync(join(path, 'data.mdb'), bytes, { flag: 'r+' })
}

async function writeDirectly(path: string, write: (writer: EngineWriter) => void): Promise<void> {
  const engine = new LmdbEngine(path, openOwned(path), Number.POSITIVE_INFINITY)
  await engine.commit(write)
  await engine.close()
}

test('a store with a changed value does not open', () =>
  withStore(async (path) => {
    changeBit(path, 'committed')
    await expect(open(path)).rejects.toMatchObject(isDamaged)
  }))

test('a store with a changed key does not open', () =>
  withStore(async (path) => {
    changeBit(path, 'decision')
    await expect(open(path)).rejects.toMatchObject(isDamaged)
  }))

test('a store with a changed value of a partly received state image does not open', () =>
  withStore(async (path) => {
    changeBit(path, '9 received')
    await expect(open(path)).rejects.toMatchObject(isDamaged)
  }))

test('a store that is only inspected is not checked, and does not write', () =>
  withStore(async (path) => {
    changeBit(path, 'committed')
    const store = await inspectLmdbStore({ path, ...identity })
    await expect(put(store, { other: 'aborted' })).rejects.toThrow('only inspected')
    await store.close()
    await expect(open(path)).rejects.toMatchObject(isDamaged)
  }))

test('the check of a large store lets other work run', () =>
  withStore(async (path) => {
    const store = await open(path)
    await put(store, Object.fromEntries(Array.from({ length: 5_000 }, (_, n) => [`decision ${n}`, 'committed'])))
    await store.close()
    const engine = new LmdbEngine(path, openOwned(path), Number.POSITIVE_INFINITY)
    const pause = vi.fn(engine.pause)
    await checkValuesWithPauses(engine, path, pause)
    await engine.close()
    expect(pause).toHaveBeenCalledTimes(4)
  }))

test('a value that only a scan finds counts as damage', () => {
  const view: EngineView = {
    path: 'The disk',
    record: () => undefined,
    blocks: () => [],
    value: () => undefined,
    values: () => [['decision', Buffer.from('committed')]],
  }
  expect(() => checkValues(view)).toThrow('is damaged')
})

test('the fast scan of LMDB reads what a scan and lookups read', () =>
  withStore(async (path) => {
    const sizes = [0, 1, 5_000, 40_000, 500_000, 2]
    await writeDirectly(path, (writer) => {
      for (const [number, size] of sizes.entries())
        for (const generation of [0, 7, 8]) writer.putValue(generation, `${number}`.repeat(80), randomBytes(size))
    })
    const engine = new LmdbEngine(path, openOwned(path), Number.POSITIVE_INFINITY)
    const summarize = ([key, value]: readonly [string, Uint8Array | undefined]) => [key, value && hash('sha1', value)]
    for (const generation of [0, 7]) {
      const expected = Array.from(engine.values(generation, '', '', 99), summarize)
      expect(expected.length).toBeGreaterThanOrEqual(sizes.length)
      expect(Array.from(engine.lookUpAll(generation), summarize)).toEqual(expected)
    }
    await engine.close()
  }))

test('a store with a changed key in an inner page does not open, although a scan finds every value', () =>
  withStore(async (path) => {
    const store = await open(path)
    const keys = Array.from({ length: 200 }, (_, number) => `record/${1_000 + 2 * number}`)
    await put(store, Object.fromEntries(keys.map((key) => [key, '.'.repeat(500)])))
    await store.close()
    // An inner page has the first key of each leaf, and no value follows it there.
    const file = readFileSync(join(path, 'data.mdb'), 'latin1')
    const changed = file.replaceAll(/(?<=record\/1\d\d)[02468](?!\.)/g, (digit) => String(Number(digit) + 1))
    writeFileSync(join(path, 'data.mdb'), changed, 'latin1')
    await expect(open(path)).rejects.toThrow('a key of the state')
  }))

test('all kinds of empty array have the same digest', () => {
  const view = { value: () => undefined } as unknown as EngineView
  const empties = [new Uint8Array(new ArrayBuffer(0)), new TextEncoder().encode(''), Buffer.from('a').subarray(1)]
  const digests = empties.map((value) => digestAfter(view, 0, 0, new Map([['key', value]])))
  expect(new Set(digests).size).toBe(1)
})

test('a store opens after every kind of write', () =>
  withStore(async (path) => {
    const steps: readonly ((store: LogStore) => Promise<void>)[] = [
      (store) => put(store, { decision: 'settled', empty: '', absent: undefined }),
      (store) => put(store, { decision: undefined }),
      (store) => store.write(batchOf({ ...store.state, chunk: chunkAt(headerAt(9), 'received', ['second']) })),
      (store) => store.write(batchOf({ ...store.state, chunk: chunkAt(headerAt(12), '', ['another']) })),
      (store) => store.install(store.state.hardState, headerAt(12)),
      (store) => put(store, { another: 'replaced' }),
    ]
    for (const step of steps) {
      const store = await open(path)
      await put(store, {}) // the first write always stores the digests
      await step(store)
      await store.close()
    }
    const store = await open(path)
    expect(store.list('', 9)).toEqual([['another', Buffer.from('replaced')]])
    await store.close()
  }))

test('the writes of a release without digests are accepted, and protected from the next write on', () =>
  withStore(async (path) => {
    await writeDirectly(path, (writer) => {
      writer.putRecord('runs', encodeRuns({ starts: 20, peerStarts: new Map() }))
      writer.putValue(0, 'earlier', Buffer.from('aborted'))
    })
    await copyLmdbStore(path, `${path}-backup`)
    const store = await open(path)
    await put(store, {})
    await store.close()
    await (await open(path)).close()
    changeBit(path, 'aborted')
    await expect(open(path)).rejects.toMatchObject(isDamaged)
  }))

test('a value that changes in an open store reaches no state image or backup, and ends the writes', () =>
  withStore(async (path) => {
    const store = await open(path)
    changeBit(path, 'committed')
    await expect(store.writeSnapshot?.()).rejects.toMatchObject(isDamaged)
    await expect(copyLmdbStore(path, `${path}-backup`)).rejects.toThrow('is damaged')
    await expect(put(store, {})).rejects.toMatchObject(isDamaged)
    await store.close()
  }))

test('a closed store with a changed value is neither backed up nor restored', () =>
  withStore(async (path) => {
    changeBit(path, 'committed')
    await expect(copyLmdbStore(path, `${path}-backup`)).rejects.toMatchObject(isDamaged)
    expect(existsSync(join(`${path}-backup`, 'data.mdb'))).toBe(false)
    const restoring = succeedLmdbStore({ from: path, path: `${path}-restored`, replica: identity.replica })
    await expect(restoring).rejects.toMatchObject(isDamaged)
  }))
