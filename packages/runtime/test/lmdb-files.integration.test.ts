import {
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import type { FileHandle } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { syncLmdbFile } from '../src/lmdb-files.ts'

const flushed = vi.hoisted((): string[] => [])
vi.mock('node:fs/promises', async (original) => {
  const fs = await original<typeof import('node:fs/promises')>()
  const open = async (path: string, flags: string): Promise<FileHandle> => {
    const handle = await fs.open(path, flags)
    const sync = handle.sync.bind(handle)
    return Object.assign(handle, { sync: () => sync().then(() => flushed.push(path)) })
  }
  return { ...fs, open }
})

let folder: string

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'verdict-runtime-'))
})
afterEach(() => rmSync(folder, { recursive: true, force: true }))

test('both meta pages are written unchanged, and nothing after them', async () => {
  const file = join(folder, 'data.mdb')
  const pages = Buffer.from(Array.from({ length: 8192 }, (_, index) => index % 251))
  for (const [at, word] of [
    [24, 0xbeefc0de],
    [28, 2],
    [48, 4096],
  ] as const)
    pages.writeUInt32LE(word, at)
  writeFileSync(file, pages)
  truncateSync(file, 10_000_000)
  utimesSync(file, 1, 1)
  const { blocks } = statSync(file)
  await syncLmdbFile(folder)
  expect(readFileSync(file).subarray(0, 8192)).toEqual(pages)
  expect(statSync(file).mtimeMs).toBeGreaterThan(1_000)
  expect(statSync(file)).toMatchObject({ size: 10_000_000, blocks })
})

test('the names on the path to a store are flushed, because its folder may have been moved', async () => {
  writeFileSync(join(folder, 'data.mdb'), Buffer.alloc(8192))
  await syncLmdbFile(folder)
  const path = realpathSync(folder)
  expect(flushed).toEqual(expect.arrayContaining([path, dirname(path)]))
})
