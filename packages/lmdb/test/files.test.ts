import { chmodSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { commit, TestStore } from './test-store.ts'

// Each of these files makes LMDB itself end the process.
test.for<[string, (file: string) => void]>([
  ['something else', (file) => writeFileSync(file, 'id,name\n'.repeat(5_000))],
  ['zeros', (file) => writeFileSync(file, Buffer.alloc(40_960))],
  ['cut within its first page', (file) => truncateSync(file, 100)],
  ['cut behind its first pages', (file) => truncateSync(file, 8_192)],
  [
    'of a later version of LMDB',
    (file) => {
      const bytes = readFileSync(file)
      bytes.writeUInt32LE(3, 28)
      writeFileSync(file, bytes)
    },
  ],
])('a data file that is %s is refused with a clear error', async ([, spoil]) => {
  await using testStore = new TestStore()
  const resource = await testStore.start()
  await commit(resource, (store) => store.put('a', 'x'.repeat(10_000)))
  await resource.stop()
  const file = join(testStore.path, 'data.mdb')
  const whole = readFileSync(file)
  spoil(file)
  await expect(testStore.start()).rejects.toThrow(
    /cannot be opened: .*data\.mdb is damaged, cut short, or of another version of LMDB\. Restore the directory from a backup/,
  )
  writeFileSync(file, whole)
  expect((await testStore.start()).read('a')).toHaveLength(10_000)
})

test('only its owner can read the folder of a new store, and an existing folder keeps its mode', async () => {
  await using testStore = new TestStore()
  const modeAfterStart = async (): Promise<number> => {
    await (await testStore.start()).stop()
    return statSync(testStore.path).mode & 0o777
  }
  rmSync(testStore.path, { recursive: true, force: true })
  expect(await modeAfterStart()).toBe(0o700)
  chmodSync(testStore.path, 0o750)
  expect(await modeAfterStart()).toBe(0o750)
})

test('a store whose data file is empty is created again', async () => {
  await using testStore = new TestStore()
  await (await testStore.start()).stop()
  truncateSync(join(testStore.path, 'data.mdb'))
  expect((await testStore.start()).list()).toEqual([])
})
