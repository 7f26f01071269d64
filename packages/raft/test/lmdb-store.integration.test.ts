import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdir, readdir, stat, symlink, utimes, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { open } from 'lmdb'
import { describe, expect, test } from 'vitest'
import type { LogIndex } from '../src/core/log/entry.ts'
import { addChecksum } from '../src/store/lmdb/engine.ts'
import { initLmdbStore, openLmdbStore } from '../src/store/lmdb/store.ts'
import type { LogStore, StoreBatch } from '../src/store/store.ts'
import { inFolder, onQuickDisk, startWriter, writeAndKill } from './lmdb-folder.ts'
import { describeStateImages, spaceOf } from './state-image-contract.ts'
import { describeStore, type StoreFixture } from './store-contract.ts'
import { batchOf, chunkAt, entryAt, headerAt, identity } from './store-samples.ts'

describe.each([
  ['in LMDB', false],
  ['in LMDB, with synchronous writes', true],
])('%s', (_, isSynchronous) => {
  const run = (body: (fixture: StoreFixture) => Promise<void>): Promise<void> =>
    inFolder((path) =>
      body({
        init: (identity) => initLmdbStore({ ...identity, path }),
        open: async (identity) => {
          const store = await openLmdbStore({ ...identity, path })
          const write = store.write.bind(store)
          return Object.assign(store, { write: (batch: StoreBatch) => write(batch, isSynchronous) })
        },
      }),
    )
  describeStore(run)
  describeStateImages(run)
})

test('each run of a store has a unique number, which is higher than that of earlier runs', async () => {
  await inFolder(async (path) => {
    await initLmdbStore({ ...identity, path })
    const runs: (number | undefined)[] = []
    for (let opening = 0; opening < 2; opening++) {
      const store = await openLmdbStore({ ...identity, path })
      runs.push(store.run)
      await store.close()
    }
    const [first = Number.NaN, second = Number.NaN] = runs
    expect(second).toBeGreaterThan(first)
    expect(Number.isSafeInteger(second)).toBe(true)
  })
})

/** Writes a value, and returns whether it is there when the call returns, as after synchronous writes alone. */
async function isOverAtOnce(store: LogStore, isSynchronous: boolean): Promise<boolean> {
  const value = randomBytes(8)
  const writing = store.write(batchOf({ changes: new Map([['value', value]]) }), isSynchronous)
  const isOver = value.equals(store.get('value') ?? Buffer.alloc(0))
  await writing
  return isOver
}

test('a write is synchronous where that is permitted and the disk is fast, and nowhere else', () =>
  inFolder(async (path) => {
    using _quickDisk = onQuickDisk()
    await initLmdbStore({ ...identity, path })
    const store = await openLmdbStore({ ...identity, path })
    expect(await isOverAtOnce(store, true)).toBe(true)
    expect(await isOverAtOnce(store, false)).toBe(false)
    await store.close()
  }))

test.each([false, true])(
  'damage that a write encounters is reported, and nothing of the write is on disk; synchronous: %j',
  (isSynchronous) =>
    inFolder(async (path) => {
      using _quickDisk = onQuickDisk()
      await initLmdbStore({ ...identity, path })
      const store = await openLmdbStore({ ...identity, path })
      await store.write(batchOf({ entries: [1, 2, 3, 4].map((index) => entryAt(index, 1)) }))
      await damage(path, Buffer.from([0x4c, 0, 0, 0, 0, 0, 0, 0, 4]))
      if (isSynchronous) expect(await isOverAtOnce(store, true)).toBe(true)
      const changes = new Map([['k', Buffer.from('v')]])
      const cutting = batchOf({ entries: [entryAt(3, 2)], changes, appliedIndex: 2 as LogIndex })
      await expect(store.write(cutting, isSynchronous)).rejects.toMatchObject({ code: 'damaged' })
      await store.close()
      const database = open<Buffer, Buffer>({ path, noSubdir: false, encoding: 'binary', keyEncoding: 'binary' })
      const values = [...database.getRange({})].map(({ value }) => value.toString('latin1'))
      expect(values.filter((value) => value.includes('"appliedIndex":2') || value === 'v')).toEqual([])
      await database.close()
    }),
)

/** Changes one byte of a record, as a failing disk may. */
async function damage(path: string, key: Buffer): Promise<void> {
  const database = open<Buffer, Buffer>({ path, noSubdir: false, encoding: 'binary', keyEncoding: 'binary' })
  const record = Buffer.from(database.get(key) as Buffer)
  record[record.length - 1] = (record.at(-1) as number) ^ 1
  await database.put(key, record)
  await database.close()
}

test('a corrupted entry is detected, and the error explains what to do', () =>
  inFolder(async (path) => {
    await initLmdbStore({ ...identity, path })
    const store = await openLmdbStore({ ...identity, path })
    await store.write(batchOf({ entries: [entryAt(1, 1), entryAt(2, 1)] }))
    await store.close()
    await damage(path, Buffer.from([0x4c, 0, 0, 0, 0, 0, 0, 0, 2]))
    await expect(openLmdbStore({ ...identity, path })).rejects.toThrow(
      /entries up to 2 .* leave this replica stopped.* and a new id/,
    )
  }))

test('a store with a damaged term or vote is not opened', () =>
  inFolder(async (path) => {
    await initLmdbStore({ ...identity, path })
    await damage(path, Buffer.from('H'))
    await expect(openLmdbStore({ ...identity, path })).rejects.toMatchObject({ code: 'damaged' })
  }))

test('a large entry and many small ones share one batch', () =>
  inFolder(async (path) => {
    await initLmdbStore({ ...identity, path })
    const store = await openLmdbStore({ ...identity, path })
    const large = { ...entryAt(1, 1), command: Buffer.alloc(200_000, 7) }
    const entries = [large, ...Array.from({ length: 5000 }, (_, index) => entryAt(index + 2, 1))]
    await store.write(batchOf({ entries }))
    expect(store.read(1 as LogIndex, 10_000, Number.POSITIVE_INFINITY)).toEqual(entries)
    await store.close()
  }))

test('a folder without a store is refused, and not changed', () =>
  inFolder(async (path) => {
    const refused = { code: 'uninitialised', message: expect.stringContaining(`${path} holds no store`) }
    await expect(openLmdbStore({ ...identity, path })).rejects.toMatchObject(refused)
    expect(await readdir(dirname(path))).toEqual([])
    await mkdir(path)
    await expect(openLmdbStore({ ...identity, path })).rejects.toMatchObject(refused)
    expect(await readdir(path)).toEqual([])
    await writeFile(join(path, 'note'), 'mine')
    await expect(openLmdbStore({ ...identity, path })).rejects.toMatchObject(refused)
    expect(await readdir(path)).toEqual(['note'])
  }))

test('the contents of a store are flushed once more before they are read', () =>
  inFolder(async (path) => {
    await initLmdbStore({ ...identity, path })
    await utimes(join(path, 'data.mdb'), 1, 1)
    const store = await openLmdbStore({ ...identity, path })
    expect((await stat(join(path, 'data.mdb'))).mtimeMs).toBeGreaterThan(1_000)
    await store.close()
  }))

test('an open store cannot be opened again in the same process, by any path, until it is closed', () =>
  inFolder(async (path) => {
    await initLmdbStore({ ...identity, path })
    await symlink(path, `${path}.link`)
    const store = await openLmdbStore({ ...identity, path })
    for (const other of [path, `${path}.link`]) {
      await expect(openLmdbStore({ ...identity, path: other })).rejects.toMatchObject({ code: 'in-use' })
      await expect(initLmdbStore({ ...identity, path: other })).rejects.toMatchObject({ code: 'in-use' })
    }
    await store.write(batchOf({ entries: [entryAt(1, 1)] }))
    await store.close()
    const again = await openLmdbStore({ ...identity, path })
    expect(again.lastIndex).toBe(1)
    await again.close()
  }))

test('after a failed attempt the store can be opened', () =>
  inFolder(async (path) => {
    await initLmdbStore({ ...identity, path })
    await expect(initLmdbStore({ ...identity, path })).rejects.toMatchObject({ code: 'initialised' })
    await expect(openLmdbStore({ ...identity, group: 'other', path })).rejects.toMatchObject({ code: 'foreign' })
    await (await openLmdbStore({ ...identity, path })).close()
    expect((await readdir(path)).toSorted()).toEqual(['data.mdb', 'lock.mdb', 'owner'])
  }))

test('a second process cannot open the store while the first lives, but can after that was killed', () =>
  inFolder(async (path) => {
    await initLmdbStore({ ...identity, path })
    const writer = startWriter(path)
    const exit = once(writer, 'exit')
    await once(writer.stdout, 'data')
    writer.stdout.resume()
    const refused = {
      code: 'in-use',
      message: expect.stringMatching(new RegExp(`in use by process ${writer.pid} on .*Stop that process first`)),
    }
    await expect(openLmdbStore({ ...identity, path })).rejects.toMatchObject(refused)
    writer.kill('SIGKILL')
    await exit
    const store = await openLmdbStore({ ...identity, path })
    expect(store.lastIndex).toBeGreaterThan(0)
    await store.close()
  }))

test.each(['raft', 'paxos'] as const)(
  'on %s after kill -9 during writes all reported entries are there, whole and in order',
  (consensus) =>
    inFolder(async (path) => {
      await initLmdbStore({ ...identity, path, consensus })
      for (const lines of [1, 7, 40, 113]) {
        const [reportedTerm, reportedIndex] = (await writeAndKill(path, lines)).split(' ').map(Number)
        const store = await openLmdbStore({ ...identity, path })
        const { hardState, appliedIndex } = store.state
        // The write after the last reported one may be on disk, too.
        expect([reportedTerm, (reportedTerm as number) + 1]).toContain(hardState.term)
        if (hardState.term === reportedTerm) expect(store.lastIndex).toBe(reportedIndex)
        const entries = store.read(1 as LogIndex, store.lastIndex, Number.POSITIVE_INFINITY)
        expect(entries.map(({ index }) => index)).toEqual(entries.map((_, index) => index + 1))
        expect(entries.at(-1)?.term).toBe(hardState.term)
        expect(entries.filter(({ term }) => term === hardState.term)[0]?.index).toBe(appliedIndex + 1)
        expect(Buffer.from(store.get('last') ?? '').toString()).toBe(`${hardState.term}`)
        await store.close()
      }
    }),
)

test.each(['raft', 'paxos'] as const)(
  'on %s kill -9 during an installation leaves the state before it or after it, never a mixture',
  (consensus) =>
    inFolder(async (path) => {
      await initLmdbStore({ ...identity, path, consensus })
      for (const lines of [1, 3, 8, 15]) {
        const reported = Number(await writeAndKill(path, lines, 'lmdb-installer.ts'))
        const store = await openLmdbStore({ ...identity, path })
        const { appliedIndex } = store.state
        // The installation after the last reported one may be on disk, too.
        expect([reported, reported + 10]).toContain(appliedIndex)
        expect(store.base).toMatchObject({ index: appliedIndex, term: 3 })
        expect([appliedIndex, appliedIndex + 2]).toContain(store.lastIndex)
        expect(spaceOf(store)).toEqual(
          Array.from({ length: 300 }, (_, at) => `${1000 + at}=${appliedIndex} ${1000 + at}`),
        )
        await store.close()
      }
    }),
)

/** Number of all keys in a store. */
async function countKeys(path: string): Promise<number> {
  const database = open<Buffer, Buffer>({ path, noSubdir: false, encoding: 'binary', keyEncoding: 'binary' })
  const count = database.getKeysCount()
  await database.close()
  return count
}

test('data that a state image replaced are deleted in small parts with later writes, also after a restart', () =>
  inFolder(async (path) => {
    await initLmdbStore({ ...identity, path })
    let store = await openLmdbStore({ ...identity, path })
    const changes = new Map(Array.from({ length: 600 }, (_, at) => [`old/${at}`, Buffer.from('old')]))
    const entries = Array.from({ length: 600 }, (_, at) => entryAt(at + 1, 1))
    await store.write(batchOf({ entries, changes, appliedIndex: 600 as LogIndex }))
    const header = headerAt(700)
    await store.write(batchOf({ appliedIndex: 600 as LogIndex, chunk: chunkAt(header, '', ['a']) }))
    await store.install(store.state.hardState, header)
    await store.write(batchOf({ ...store.state }))
    await store.close()
    const before = await countKeys(path)
    expect(before).toBeGreaterThan(300)
    store = await openLmdbStore({ ...identity, path })
    for (let write = 0; write < 5; write++) await store.write(batchOf({ ...store.state }))
    expect(spaceOf(store)).toEqual(['a=700 a'])
    await store.close()
    expect(await countKeys(path)).toBe(5) // identity, state, base, runs and one value
  }))

test('a reader shows one state of the space for many turns of the event loop, while others are written', () =>
  inFolder(async (path) => {
    await initLmdbStore({ ...identity, path })
    const store = await openLmdbStore({ ...identity, path })
    const keys = Array.from({ length: 50 }, (_, at) => `${100 + at}`)
    const all = (text: string) => new Map(keys.map((key) => [key, Buffer.from(text)]))
    await store.write(batchOf({ entries: [entryAt(1, 1)], appliedIndex: 1 as LogIndex, changes: all('one') }))
    const reader = store.openSnapshot()
    const read: string[] = []
    for (let after = '', at = 2; ; at++) {
      await store.write(batchOf({ entries: [entryAt(at, 1)], appliedIndex: at as LogIndex, changes: all(`${at}`) }))
      await setTimeout(1)
      const { values, done } = reader.read(after, 100)
      read.push(...values.map(([key, value]) => `${key}=${Buffer.from(value).toString()}`))
      after = values.at(-1)?.[0] ?? ''
      if (done) break
    }
    expect(read).toEqual(keys.map((key) => `${key}=one`))
    reader.release()
    const unreleased = store.openSnapshot()
    await store.close()
    expect(() => unreleased.read('', 100)).toThrow()
  }))

test('a store above its limit refuses writes, with the reason', () =>
  inFolder(async (path) => {
    await initLmdbStore({ ...identity, path })
    const store = await openLmdbStore({ ...identity, path, maxMapBytes: 8 * 1024 * 1024 })
    const command = Buffer.alloc(512 * 1024, 7)
    const fill = async (): Promise<void> => {
      for (let at = 1; at < 100; at++) await store.write(batchOf({ entries: [{ ...entryAt(at, 1), command }] }))
    }
    await expect(fill()).rejects.toMatchObject({ code: 'full', message: expect.stringContaining('Raise maxMapBytes') })
    const { lastIndex } = store
    await expect(store.write(batchOf({}))).rejects.toMatchObject({ code: 'full' })
    await store.close()
    const again = await openLmdbStore({ ...identity, path })
    expect(again.lastIndex).toBe(lastIndex)
    await again.write(batchOf({ entries: [entryAt(lastIndex + 1, 1)] }))
    await again.close()
  }))

/** Writes raw records, as another version would. */
async function putRaw(path: string, records: Readonly<Record<string, object>>): Promise<void> {
  const database = open<Buffer, Buffer>({ path, noSubdir: false, encoding: 'binary', keyEncoding: 'binary' })
  for (const [key, record] of Object.entries(records)) {
    await database.put(Buffer.from(key, 'latin1'), addChecksum(Buffer.from(JSON.stringify(record))))
  }
  await database.close()
}

/** Writes the log's first entries, of term 1, each under its own key, as versions before 3 did. */
async function putEntriesAlone(path: string, count: number): Promise<void> {
  const database = open<Buffer, Buffer>({ path, noSubdir: false, encoding: 'binary', keyEncoding: 'binary' })
  for (let index = 1; index <= count; index++) {
    const { command } = entryAt(index, 1)
    const key = Buffer.from([0x4c, 0, 0, 0, 0, 0, 0, 0, index])
    await database.put(key, addChecksum(Buffer.from([1, 1, 1, command.length, ...command]), key))
  }
  await database.close()
}

test('a store of version 1 is opened unchanged, and has this version from the first write on', () =>
  inFolder(async (path) => {
    const { group, replica, members } = identity
    await initLmdbStore({ ...identity, path })
    const first = await openLmdbStore({ ...identity, path })
    const changes = new Map([['a', Buffer.from('1')]])
    await first.write(batchOf({ entries: [entryAt(1, 1), entryAt(2, 1)], appliedIndex: 1 as LogIndex, changes }))
    await first.close()
    await putEntriesAlone(path, 2)
    await putRaw(path, { I: { version: 1, group, replica, members }, H: { term: 3, votedFor: 'n2', appliedIndex: 1 } })
    const store = await openLmdbStore({ ...identity, path })
    expect(store.state).toEqual({
      hardState: { term: 3, votedFor: 'n2' },
      appliedIndex: 1,
      membership: { index: 0, voters: members, learners: [] },
    })
    expect([store.base.index, store.lastIndex, spaceOf(store)]).toEqual([0, 2, ['a=1']])
    await store.write(batchOf({ ...store.state, entries: [entryAt(2, 3), entryAt(3, 3)] }))
    expect(store.read(1 as LogIndex, 9, 999)).toEqual([entryAt(1, 1), entryAt(2, 3), entryAt(3, 3)])
    await store.close()
    await putRaw(path, { I: { version: 7, group, replica, members } })
    await expect(openLmdbStore({ ...identity, path })).rejects.toMatchObject({
      code: 'future-version',
      message: expect.stringContaining('version 7, but this program reads versions 1 to 6'),
    })
  }))
