import { execFile } from 'node:child_process'
import { copyFile, cp, mkdir, readdir, readFile, rm, stat, truncate, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import * as fc from 'fast-check'
import { open } from 'lmdb'
import { expect, test } from 'vitest'
import { startOptions } from '../../../infra/servers/process.ts'
import type { LogIndex, Term } from '../src/core/log/entry.ts'
import { copyLmdbStore } from '../src/store/lmdb/copy.ts'
import { verifyChecksum } from '../src/store/lmdb/engine.ts'
import { decodeRedo, encodeRedo, type Put, pageBytes, saltBytes } from '../src/store/lmdb/redo-record.ts'
import { sectorBytes, sectorRoom, toSectors } from '../src/store/lmdb/sector.ts'
import { initLmdbStore, openLmdbStore } from '../src/store/lmdb/store.ts'
import type { LogStore } from '../src/store/store.ts'
import { inFolder, onQuickDisk, writeAndKill } from './lmdb-folder.ts'
import { batchOf, entryAt, identity, onPaxos } from './store-samples.ts'

const mark = Buffer.alloc(saltBytes, 1)
const earlierMark = Buffer.alloc(saltBytes, 2)

const bytes = (maxLength: number): fc.Arbitrary<Buffer> =>
  fc.uint8Array({ maxLength, size: 'max' }).map((array) => Buffer.from(array))
const somePuts: fc.Arbitrary<readonly Put[]> = fc.array(
  fc.record({ key: bytes(20), value: bytes(3_000) }, { noNullPrototype: true }),
  { maxLength: 4 },
)
const someCommits = fc.array(somePuts, { minLength: 1, maxLength: 6 })

/** Shrinking a failed example takes minutes, because fast-check tries to simplify each of its thousands of bytes. */
const withoutShrinking = { endOnFailure: true }

/** A log of so many pages that has these commits in order, written over its earlier contents. */
function logOf(
  commits: readonly (readonly Put[])[],
  before: Buffer,
  of: Buffer,
): { readonly log: Buffer; readonly ends: readonly number[] } {
  const log = Buffer.from(before)
  const ends: number[] = []
  for (const [position, puts] of commits.entries()) {
    const start = ends.at(-1) ?? 0
    ends.push(start + encodeRedo(of, position, puts, start).copy(log, start))
  }
  return { log, ends }
}

const empty = toSectors(Buffer.alloc(0), 0, (64 * pageBytes) / sectorBytes)

test('a redo log returns all commits of its salt in order, written over those of an earlier one', async () => {
  await fc.assert(
    fc.property(someCommits, someCommits, (earlier, commits) => {
      const { log } = logOf(commits, logOf(earlier, empty, earlierMark).log, mark)
      expect(decodeRedo(log, mark, true)).toEqual({ puts: commits.flat(), isDamaged: false })
    }),
    withoutShrinking,
  )
})

test('a commit that a power cut tore is ignored, wherever it was torn, and those before it are complete', async () => {
  const endlessLosses = fc.iterator(fc.boolean(), { minLength: Number.POSITIVE_INFINITY })
  await fc.assert(
    fc.property(someCommits, someCommits, endlessLosses, (earlier, commits, isLost) => {
      const before = logOf(earlier, empty, earlierMark).log
      const { log, ends } = logOf(commits, before, mark)
      for (let sector = ends.at(-2) ?? 0; sector < (ends.at(-1) ?? 0); sector += sectorBytes)
        if (isLost.next().value) before.copy(log, sector, sector, sector + sectorBytes)
      const { puts, isDamaged } = decodeRedo(log, mark, true)
      expect(isDamaged).toBe(false)
      // The lost part may have been empty, or only zeros after the last byte.
      expect([commits.slice(0, -1).flat(), commits.flat()]).toContainEqual(puts)
    }),
    withoutShrinking,
  )
})

test('a missing commit before another one was damaged, because the later one requires it on disk', async () => {
  await fc.assert(
    fc.property(fc.array(somePuts, { minLength: 2, maxLength: 6 }), fc.nat(), (commits, at) => {
      const { log, ends } = logOf(commits, empty, mark)
      const broken = at % (commits.length - 1)
      const start = ends[broken - 1] ?? 0
      empty.copy(log, start, start, start + sectorBytes)
      expect(decodeRedo(log, mark, true)).toEqual({ puts: commits.slice(0, broken).flat(), isDamaged: true })
    }),
    withoutShrinking,
  )
})

test('a missing commit before a torn one was damaged, too', () => {
  const puts: Put[] = [{ key: Buffer.from('k'), value: Buffer.alloc(2_000, 7) }]
  const { log, ends } = logOf([puts, puts, puts], empty, mark)
  const [lost = 0, torn = 0] = ends
  empty.copy(log, lost, lost, torn)
  empty.copy(log, torn + sectorBytes, torn + sectorBytes, torn + 2 * sectorBytes)
  expect(decodeRedo(log, mark, true)).toEqual({ puts, isDamaged: true })
})

/** What a disk may do to a sector that it had stored. */
const sectorCorruptions: Readonly<Record<string, (log: Buffer, sector: number, at: number) => void>> = {
  'has another byte': (log, sector, at) =>
    log.writeUInt8(log.readUInt8(sector + (at % sectorBytes)) ^ 1, sector + (at % sectorBytes)),
  'is all zeros': (log, sector) => log.fill(0, sector, sector + sectorBytes),
  'has what belongs to another one': (log, sector) =>
    log.copy(log, sector, sector + sectorBytes, sector + 2 * sectorBytes),
}

test.each(Object.keys(sectorCorruptions))(
  'a last commit of which a sector %s was damaged: no power cut leaves that',
  async (corruption) => {
    await fc.assert(
      fc.property(someCommits, someCommits, fc.nat(), fc.nat(), (earlier, commits, position, at) => {
        const { log, ends } = logOf(commits, logOf(earlier, empty, earlierMark).log, mark)
        const start = ends.at(-2) ?? 0
        const length = commits.at(-1)?.reduce((sum, { key, value }) => sum + 6 + key.length + value.length, 20) ?? 0
        sectorCorruptions[corruption]?.(log, start + (position % Math.ceil(length / sectorRoom)) * sectorBytes, at)
        const found = decodeRedo(log, mark, true)
        // Nothing is lost where only a sector's checksum is wrong, or bytes after the last one.
        if (found.puts.length < commits.flat().length)
          expect(found).toEqual({ puts: commits.slice(0, -1).flat(), isDamaged: true })
      }),
      withoutShrinking,
    )
  },
)

test('a missing commit was damaged if its first sector was, and torn if that has its old contents', () => {
  const puts: Put[] = [{ key: Buffer.from('k'), value: Buffer.alloc(2_000, 7) }]
  const { log } = logOf([puts], empty, mark)
  const damaged = Buffer.from(log)
  sectorCorruptions['is all zeros']?.(damaged, 0, 0)
  expect(decodeRedo(damaged, mark, true)).toEqual({ puts: [], isDamaged: true })
  empty.copy(log, 0, 0, sectorBytes)
  expect(decodeRedo(log, mark, true)).toEqual({ puts: [], isDamaged: false })
})

/** A store that was opened and has written so many entries, one at a time. */
async function opened(path: string, count: number): Promise<LogStore> {
  await initLmdbStore({ ...identity, path })
  const store = await openLmdbStore({ ...identity, path })
  for (let index = 1; index <= count; index++)
    await store.write(batchOf({ entries: [entryAt(index, 1)] }), index % 2 === 0)
  return store
}

/** The version recorded in the store. */
async function versionOf(path: string): Promise<unknown> {
  const database = open<Buffer, Buffer>({
    path,
    noSubdir: false,
    encoding: 'binary',
    keyEncoding: 'binary',
    readOnly: true,
  })
  const record = verifyChecksum(database.get(Buffer.from('I')) ?? Buffer.alloc(0))
  await database.close()
  return JSON.parse(String(record)).version
}

/** The last index of the store in a folder, which is not changed. */
async function lastIndexIn(path: string): Promise<number> {
  const copy = `${path}.opened`
  await cp(path, copy, { recursive: true })
  try {
    const store = await openLmdbStore({ ...identity, path: copy })
    const entries = store.read(1 as LogIndex, store.lastIndex, Number.POSITIVE_INFINITY)
    expect(entries).toEqual(entries.map(({ index }) => entryAt(index, 1)))
    await store.close()
    return entries.length
  } finally {
    await rm(copy, { recursive: true })
  }
}

test('after kill -9 all entries reported as appended are there, whole and in order', () =>
  inFolder(async (path) => {
    await initLmdbStore({ ...identity, path })
    for (const lines of [2, 9, 300]) {
      const reported = Number(await writeAndKill(path, lines, 'lmdb-appender.ts'))
      const found = await lastIndexIn(path)
      // The write after the last reported one may be on disk, too.
      expect(found).toBeGreaterThanOrEqual(reported)
      expect(found).toBeLessThanOrEqual(reported + 3)
    }
  }))

test('the previous version refuses a store that is open or was not closed, but opens one that was', () =>
  inFolder(async (path) => {
    const store = await opened(path, 5)
    expect(await versionOf(path)).toBe(5)
    await cp(path, `${path}.crashed`, { recursive: true })
    await store.close()
    expect(await versionOf(path)).toBe(3)
    expect((await readdir(path)).toSorted()).toEqual(['data.mdb', 'lock.mdb', 'owner'])
    expect(await lastIndexIn(path)).toBe(5)
    const again = await openLmdbStore({ ...identity, path: `${path}.crashed` })
    expect(again.lastIndex).toBe(5)
    await again.close() // without a write
    expect(await versionOf(`${path}.crashed`)).toBe(3)
  }))

test('the store of a group on Paxos has version 6 while it is open, after a crash, and closed', () =>
  inFolder(async (path) => {
    await initLmdbStore({ ...onPaxos, path })
    const store = await openLmdbStore({ ...identity, path })
    await store.write(batchOf({ entries: [entryAt(1, 1), entryAt(2, 1), entryAt(3, 1)] }))
    await store.write(batchOf({ entries: [entryAt(1, 2)] }))
    await store.write(batchOf({ entries: [entryAt(4, 2)] }))
    expect(await versionOf(path)).toBe(6)
    await cp(path, `${path}.crashed`, { recursive: true })
    await store.close()
    expect(await versionOf(path)).toBe(6)
    const again = await openLmdbStore({ ...identity, path: `${path}.crashed` })
    const expected = [entryAt(1, 2), entryAt(2, 1), entryAt(3, 1), entryAt(4, 2)]
    expect([again.consensus, again.read(1 as LogIndex, 9, 999)]).toEqual(['paxos', expected])
    await again.close()
    expect(await versionOf(`${path}.crashed`)).toBe(6)
  }))

const corruptions: Readonly<Record<string, (path: string) => Promise<void>>> = {
  'has lost its redo log': (path) => rm(join(path, 'redo')),
  'has an empty one': (path) => truncate(join(path, 'redo')),
  'has one of zeros': async (path) =>
    writeFile(join(path, 'redo'), Buffer.alloc((await stat(join(path, 'redo'))).size)),
  'has one in which a commit before the last is broken': (path) => flipByte(join(path, 'redo'), 2 * pageBytes + 24),
  'has one in which the last commit is broken': (path) => flipByte(join(path, 'redo'), 4 * pageBytes + 24),
  'has one in which the last commit was overwritten with zeros': async (path) => {
    const log = await readFile(join(path, 'redo'))
    await writeFile(join(path, 'redo'), log.fill(0, 4 * pageBytes, 5 * pageBytes))
  },
  'has the one of another store': async (path) => {
    const other = await opened(`${path}.other`, 5)
    await copyFile(join(`${path}.other`, 'redo'), join(path, 'redo'))
    await other.close()
  },
  'has lost the salt of its redo log': async (path) => {
    const database = open<Buffer, Buffer>({ path, noSubdir: false, encoding: 'binary', keyEncoding: 'binary' })
    const mark = Buffer.from(database.get(Buffer.from('W')) ?? [])
    mark.writeUInt8(mark.readUInt8(9) ^ 1, 9)
    await database.put(Buffer.from('W'), mark)
    await database.close()
  },
}

async function flipByte(file: string, at: number): Promise<void> {
  const bytes = await readFile(file)
  bytes.writeUInt8(bytes.readUInt8(at) ^ 1, at)
  await writeFile(file, bytes)
}

test.concurrent.each(Object.keys(corruptions))(
  'a store that was not closed and %s is damaged, for a copy too',
  (corruption) =>
    inFolder(async (path) => {
      const store = await opened(path, 5)
      const crashed = `${path}.crashed`
      await cp(path, crashed, { recursive: true })
      await store.close()
      await corruptions[corruption]?.(crashed)
      const message = expect.stringContaining('the last commits, in the file "redo",')
      await expect(copyLmdbStore(crashed, `${path}.copy`)).rejects.toMatchObject({ cause: { code: 'damaged' } })
      await expect(openLmdbStore({ ...identity, path: crashed })).rejects.toMatchObject({ code: 'damaged', message })
    }),
)

test('a redo log that cannot be read is reported as such', () =>
  inFolder(async (path) => {
    await (await opened(path, 5)).close()
    await mkdir(join(path, 'redo'))
    const message = expect.stringMatching(/cannot be opened: EISDIR/)
    await expect(openLmdbStore({ ...identity, path })).rejects.toMatchObject({ code: 'failed', message })
  }))

test('a restored database without a redo log ignores the one in its folder', () =>
  inFolder(async (path) => {
    const store = await opened(path, 5)
    await cp(path, `${path}.later`, { recursive: true })
    await store.close()
    await copyFile(join(path, 'data.mdb'), join(`${path}.later`, 'data.mdb'))
    expect(await lastIndexIn(`${path}.later`)).toBe(5)
  }))

test('a copy of a running store has all earlier writes, and needs no redo log', () =>
  inFolder(async (path) => {
    const store = await opened(path, 5)
    await copyLmdbStore(path, `${path}.copy`)
    expect(await versionOf(`${path}.copy`)).toBe(3)
    expect(await lastIndexIn(`${path}.copy`)).toBe(5)
    await store.close()
  }))

test.each(['small', 'large'])('a %s write after close fails', (size) =>
  inFolder(async (path) => {
    const store = await opened(path, 2)
    const closing = store.close()
    const changes = new Map(size === 'small' ? [] : [['a', Buffer.from('b')]])
    await expect(store.write(batchOf({ entries: [entryAt(3, 1)], changes }))).rejects.toThrow('is closed')
    await closing
    expect(await lastIndexIn(path)).toBe(2)
  }),
)

test('a store that is closed during its first write can be opened by the previous version', () =>
  inFolder(async (path) => {
    await initLmdbStore({ ...identity, path })
    const store = await openLmdbStore({ ...identity, path })
    const writing = store.write(batchOf({ entries: [entryAt(1, 1)] }))
    await store.close()
    await writing
    expect(await versionOf(path)).toBe(3)
    expect(await lastIndexIn(path)).toBe(1)
  }))

test.skipIf(process.platform !== 'linux').each(['pages', 'root'])(
  'a store whose disk refuses the %s of its last write can be closed, and is complete when it is opened again',
  (part) =>
    inFolder(async (path) => {
      await (await opened(path, 4)).close()
      await promisify(execFile)(process.execPath, [
        ...startOptions,
        join(import.meta.dirname, 'lmdb-refused.ts'),
        path,
        part,
      ])
      expect(await versionOf(path)).toBe(5)
      const again = await openLmdbStore({ ...identity, path })
      expect(again.lastIndex).toBe(5)
      await again.close()
    }),
)

test('a read returns the whole log at any moment of any write', () =>
  inFolder(async (path) => {
    const store = await opened(path, 1)
    for (let index = 2; index <= 200; index++) {
      const changes = new Map(index % 5 === 0 ? [[`k${index}`, Buffer.alloc(20_000)]] : [])
      const writing = store.write(batchOf({ entries: [entryAt(index, 1)], changes }), index % 7 === 0)
      for (let isOver = false; !isOver;) {
        const { lastIndex } = store
        expect(store.read(1 as LogIndex, 999, Number.POSITIVE_INFINITY)).toHaveLength(lastIndex)
        isOver = await Promise.race([
          writing.then(() => true),
          new Promise<false>((resolve) => setImmediate(resolve, false)),
        ])
      }
    }
    await store.close()
  }))

test('a copy that is made during writes has everything reported before it began', () =>
  inFolder(async (path) => {
    const store = await opened(path, 1)
    const isOver = new AbortController()
    const writing = (async () => {
      while (!isOver.signal.aborted) {
        const next = store.lastIndex + 1
        const changes = new Map(next % 4 === 0 ? [['at', Buffer.from(String(next))]] : [])
        await store.write(batchOf({ entries: [entryAt(next, 1)], changes }), next % 3 === 0)
        await new Promise((resolve) => setImmediate(resolve))
      }
    })()
    for (let round = 0; round < 12; round++) {
      const { lastIndex } = store
      await copyLmdbStore(path, `${path}.copy${round}`)
      const copy = await openLmdbStore({ ...identity, path: `${path}.copy${round}` })
      expect(copy.lastIndex).toBeGreaterThanOrEqual(lastIndex)
      await copy.close()
    }
    isOver.abort()
    await writing
    await store.close()
  }))

test('entries that a write removes are never read together with those that replace them', () =>
  inFolder(async (path) => {
    using _quickDisk = onQuickDisk()
    const store = await opened(path, 9)
    const read = (): readonly number[] => store.read(1 as LogIndex, 9, Number.POSITIVE_INFINITY).map(({ term }) => term)
    const cutting = store.write(
      batchOf({ hardState: { term: 2 as Term, votedFor: undefined }, entries: [entryAt(5, 2)] }),
      true,
    )
    expect(read()).toEqual(Array(9).fill(1))
    await cutting
    expect(read()).toEqual([1, 1, 1, 1, 2])
    await store.close()
  }))

test('more small writes than fit into the redo log, mixed with larger ones, are all there', () =>
  inFolder(async (path) => {
    const store = await opened(path, 0)
    for (let index = 1; index <= 600; index++) {
      const command = Buffer.alloc(index % 100 === 0 ? 50_000 : 10, index)
      await store.write(batchOf({ entries: [{ ...entryAt(index, 1), command }] }), true)
    }
    await cp(path, `${path}.crashed`, { recursive: true })
    await store.close()
    for (const store of [path, `${path}.crashed`]) {
      const again = await openLmdbStore({ ...identity, path: store })
      const entries = again.read(1 as LogIndex, 999, Number.POSITIVE_INFINITY)
      expect(entries.map(({ command }) => command[0])).toEqual(Array.from({ length: 600 }, (_, at) => (at + 1) % 256))
      await again.close()
    }
  }))
