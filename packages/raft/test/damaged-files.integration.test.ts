import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { startOptions } from '../../../infra/servers/process.ts'
import type { LogIndex } from '../src/core/log/entry.ts'
import { initLmdbStore, openLmdbStore } from '../src/store/lmdb/store.ts'
import { inFolder } from './lmdb-folder.ts'
import { batchOf, entryAt, identity } from './store-samples.ts'

/** The number of damaged files of each kind. Raise it for a longer search. */
const seeds = Number(process.env.DAMAGE_SEEDS ?? 16)

const writes = 12

/** Returns a number below `limit`. */
type Draw = (limit: number) => number

/** @param files the store's file after each write */
type Damage = (file: Buffer, draw: Draw, files: readonly Buffer[]) => Buffer

const pageBytesOf = (file: Buffer): number => file.readUInt32LE(48)

function drawPage(file: Buffer, draw: Draw): readonly [start: number, end: number] {
  const start = draw(file.length / pageBytesOf(file)) * pageBytesOf(file)
  return [start, start + pageBytesOf(file)]
}

function changeBit(file: Buffer, at: number, draw: Draw): Buffer {
  file.writeUInt8(file.readUInt8(at) ^ (1 << draw(8)), at)
  return file
}

const damages: Readonly<Record<string, Damage>> = {
  'a changed bit': (file, draw) => changeBit(file, draw(file.length), draw),
  'a changed bit in the header of a page': (file, draw) => changeBit(file, drawPage(file, draw)[0] + draw(32), draw),
  'a zeroed page': (file, draw) => file.fill(0, ...drawPage(file, draw)),
  'a stale page': (file, draw, files) => {
    const older = files[draw(files.length - 1)] ?? file
    const [start, end] = drawPage(older, draw)
    older.copy(file, start, start, end)
    return file
  },
  'a cut end': (file, draw) => file.subarray(0, 1 + draw(file.length - 1)),
}

function drawFrom(seed: number): Draw {
  let count = 0
  return (limit) => createHash('sha256').update(`${seed} ${count++}`).digest().readUInt32BE() % limit
}

/** Adds, replaces and removes values, and returns the file of the closed store after each write. */
async function writeHistory(path: string): Promise<readonly Buffer[]> {
  await initLmdbStore({ path, ...identity })
  const draw = drawFrom(0)
  const files: Buffer[] = []
  for (let index = 1; index <= writes; index++) {
    const changes = new Map<string, Uint8Array | undefined>()
    for (let count = 0; count < 80; count++) {
      changes.set(`record/${draw(800)}`, draw(5) === 0 ? undefined : Buffer.alloc(draw(300), `write ${index}`))
    }
    const store = await openLmdbStore({ path, ...identity })
    await store.write(batchOf({ entries: [entryAt(index, 1)], appliedIndex: index as LogIndex, changes }))
    await store.close()
    files.push(readFileSync(join(path, 'data.mdb')))
  }
  return files
}

/** Returns the reader's line for each file, or `crash` if a signal ended the reader. */
function readStores(path: string, files: readonly Buffer[]): readonly string[] {
  const folders = files.map((file, number) => {
    mkdirSync(`${path}-${number}`)
    writeFileSync(join(`${path}-${number}`, 'data.mdb'), file)
    return `${path}-${number}`
  })
  const program = fileURLToPath(new URL('lmdb-reader.ts', import.meta.url))
  const lines: string[] = []
  while (lines.length < folders.length) {
    const words = [...startOptions, program, ...folders.slice(lines.length)]
    const { stdout, stderr, signal, error } = spawnSync(process.execPath, words, {
      cwd: path,
      encoding: 'utf8',
      timeout: 100_000,
    })
    expect(error).toBeUndefined()
    lines.push(...stdout.split('\n').slice(0, -1))
    if (lines.length === folders.length) break
    expect(signal, stderr).not.toBeNull()
    lines.push('crash')
  }
  return lines
}

// A stale page can bring back a whole earlier state, which the other replicas detect by its age, as they do an old
// copy. Damage that hides the store's identity is refused as `uninitialised`.
test.for(Object.entries(damages))(
  'a store with %s never opens with a changed or missing value',
  { timeout: 300_000 },
  ([kind, damage]) =>
    inFolder(async (path) => {
      const files = await writeHistory(path)
      const last = files.at(-1) ?? Buffer.of()
      const damaged = Array.from({ length: seeds }, (_, seed) => damage(Buffer.from(last), drawFrom(seed + 1), files))
      const lines = readStores(path, [...files, ...damaged])
      const states = lines.slice(0, writes)
      expect(states.map((line) => Number.parseInt(line, 10))).toEqual(files.map((_, index) => index + 1))
      const outcomes = lines.slice(writes).map((line) => {
        if (line === states.at(-1)) return 'same'
        return states.includes(line) ? 'earlier' : line
      })
      const allowed = ['same', 'damaged', 'uninitialised', 'crash', ...(kind === 'a stale page' ? ['earlier'] : [])]
      expect(outcomes.filter((outcome) => !allowed.includes(outcome))).toEqual([])
      expect(outcomes.filter((outcome) => outcome !== 'same')).not.toEqual([])
    }),
)
