import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync } from 'node:fs'
import { join, relative } from 'node:path'
import { text } from 'node:stream/consumers'
import { syncLmdbFile } from '@verdict/runtime'
import { open, type RootDatabase } from 'lmdb'
import { afterEach, expect, test, vi } from 'vitest'
import { Environment } from '../src/environment.ts'
import type { LmdbResource } from '../src/index.ts'
import { makeNote, TestStore } from './test-store.ts'

vi.mock('lmdb', async (load) => {
  const lmdb = await load<typeof import('lmdb')>()
  return { ...lmdb, open: vi.fn(lmdb.open) }
})

vi.mock('@verdict/runtime', async (load) => {
  const runtime = await load<typeof import('@verdict/runtime')>()
  return { ...runtime, syncLmdbFile: vi.fn(runtime.syncLmdbFile) }
})

afterEach(() => vi.restoreAllMocks())

/** LMDB's own database of the last opened store. */
const lastOpened = (): RootDatabase => vi.mocked(open).mock.results.at(-1)?.value

/** Lets the next write fail before the meta page, as on a full disk. */
function failToWrite(): void {
  vi.spyOn(lastOpened(), 'batch').mockRejectedValueOnce(
    Object.assign(new Error('No space left on device'), { code: 28 }),
  )
}

/**
 * Lets the next write fail at the meta page, which is on disk or not. LMDB then refuses everything until it is
 * reopened.
 */
function failAtTheMetaPage(isOnDisk: boolean): void {
  const root = lastOpened()
  const batch = root.batch.bind(root)
  vi.spyOn(root, 'batch').mockImplementation(async (changes) => {
    if (isOnDisk) await batch(changes)
    vi.spyOn(root, 'get').mockImplementation(() => {
      throw new Error('MDB_PANIC')
    })
    throw new Error('Input/output error')
  })
}

async function openWith(resource: LmdbResource, key: string) {
  const branch = await resource.open({ lockTimeoutMs: 30 })
  await branch.session.store.put(key, 1)
  return branch
}

const refusal = { kind: 'refused', reason: expect.objectContaining({ retryable: true }) }

test('a branch that does not fit on a full disk is definitely refused, and the next branch is accepted', async () => {
  await using testStore = new TestStore()
  const resource = await testStore.start()
  const ends = ['prepare', 'commit'] as const
  for (const end of ends) {
    const [branch, note] = [await openWith(resource, 'a'), { ...makeNote(), rowAlways: true }]
    failToWrite()
    expect(await branch[end](note)).toEqual(refusal)
    expect(await resource.look(note.id)).toEqual({ state: 'nothing' })
    expect(await (await openWith(resource, 'a')).commit(note)).toEqual({ kind: 'committed' })
  }
})

test('a branch whose outcome does not fit on a full disk stays prepared, with its locks', async () => {
  await using testStore = new TestStore()
  const resource = await testStore.start()
  const note = makeNote()
  await (await openWith(resource, 'a')).prepare(note)
  failToWrite()
  const error: unknown = await resource.finish(note, 'committed').catch((thrown: unknown) => thrown)
  expect(error).toMatchObject({ message: expect.stringContaining('No space left on device') })
  expect(resource.troubleCode?.(error)).toBe('disk-full')
  expect(resource.troubleCode?.(new Error('Input/output error'))).toBeUndefined()
  expect(await resource.look(note.id)).toMatchObject({ state: 'prepared' })
  await expect(openWith(resource, 'a')).rejects.toThrow('was not released')
  expect(await resource.finish(note, 'committed')).toBe('done')
  expect(resource.read('a')).toBe(1)
})

test.for([true, false])(
  'while it is unknown whether a vote is on disk (on disk: %s), other votes are refused and reads work; then the vote is sent',
  async (isOnDisk) => {
    await using testStore = new TestStore()
    const resource = await testStore.start()
    await (await openWith(resource, 'before')).commit({ ...makeNote(), rowAlways: true })
    const [branch, other, note] = [await openWith(resource, 'a'), await openWith(resource, 'b'), makeNote()]
    failAtTheMetaPage(isOnDisk)
    const vote = branch.prepare(note)
    await vi.waitFor(() => expect(resource.open({ lockTimeoutMs: 30 })).rejects.toThrow('Input/output error'))
    expect(await resource.look(note.id)).toEqual({ state: 'underway' })
    expect(await resource.tombstone(note.id, note.digest)).toBe('busy')
    expect(await other.prepare(makeNote())).toEqual(refusal)
    await vi.waitFor(() => expect(resource.read('before')).toBe(1))
    expect(await vote).toEqual({ kind: 'prepared' })
    await expect(openWith(resource, 'a')).rejects.toThrow('was not released')
    await resource.stop()
    const next = await testStore.start()
    expect(await next.look(note.id)).toMatchObject({ state: 'prepared', token: note.token })
  },
)

test('after a failed meta page nothing is written until the present state is durable', async () => {
  await using testStore = new TestStore()
  const resource = await testStore.start()
  const branch = await openWith(resource, 'a')
  failAtTheMetaPage(true)
  vi.mocked(syncLmdbFile).mockClear().mockRejectedValueOnce(new Error('Input/output error'))
  const vote = branch.prepare(makeNote())
  await vi.waitFor(() => expect(syncLmdbFile).toHaveBeenCalledOnce())
  const written = vi.spyOn(lastOpened(), 'batch')
  await vi.waitFor(() => expect(resource.open({ lockTimeoutMs: 30 })).rejects.toThrow('Input/output error'))
  expect(written).not.toHaveBeenCalled()
  expect(await vote).toEqual({ kind: 'prepared' })
  expect(syncLmdbFile).toHaveBeenCalledTimes(2)
})

test('the error of a store that cannot be reopened is the same short text at each attempt', async () => {
  await using testStore = new TestStore()
  const resource = await testStore.start()
  const branch = await openWith(resource, 'a')
  failAtTheMetaPage(false)
  const refuse = (): never => {
    throw new Error('Read-only file system')
  }
  vi.mocked(open)
    .mockClear()
    .mockImplementationOnce(refuse)
    .mockImplementationOnce(refuse)
    .mockImplementationOnce(refuse)
  const vote = branch.prepare(makeNote())
  await vi.waitFor(() => expect(open).toHaveBeenCalledTimes(3))
  await expect(resource.open({ lockTimeoutMs: 30 })).rejects.toThrow(
    /^A write to the LMDB store failed \(Read-only file system(; \d+ MiB are free)?\)\./,
  )
  expect(await vote).toEqual({ kind: 'prepared' })
})

test('a store stops while it is unknown whether a vote is on disk, and the next start finds out', async () => {
  await using testStore = new TestStore()
  const resource = await testStore.start()
  const [branch, note] = [await openWith(resource, 'a'), makeNote()]
  failAtTheMetaPage(true)
  const vote = branch.prepare(note)
  const lost = expect(vote).rejects.toThrow('closed before the result of a write was known')
  await vi.waitFor(() => expect(resource.open({ lockTimeoutMs: 30 })).rejects.toThrow('Input/output error'))
  await resource.stop()
  await lost
  expect(await (await testStore.start()).look(note.id)).toMatchObject({ state: 'prepared' })
})

test('a store is reopened at the same path although the process has changed its working directory', async () => {
  await using testStore = new TestStore()
  mkdirSync(testStore.path)
  const environment = new Environment(relative(process.cwd(), testStore.path))
  vi.spyOn(process, 'cwd').mockReturnValue('/elsewhere')
  failAtTheMetaPage(false)
  await environment.write([{ space: 'data', key: 'a', value: Buffer.from('a') }])
  expect(
    vi
      .mocked(open)
      .mock.calls.slice(-2)
      .map(([path]) => path),
  ).toEqual([testStore.path, testStore.path])
  await environment.close()
})

test('LMDB receives a write only after the previous write has a result, and none after the store is closed', async () => {
  await using testStore = new TestStore()
  mkdirSync(testStore.path)
  const environment = new Environment(testStore.path)
  const write = (key: string) => environment.write([{ space: 'data', key, value: Buffer.from(key) }])
  const answered = Promise.withResolvers<boolean>()
  const batch = vi.spyOn(lastOpened(), 'batch').mockReturnValueOnce(answered.promise)
  const first = write('a')
  await vi.waitFor(() => expect(batch).toHaveBeenCalledOnce())
  const others = Promise.all([write('b'), write('c')])
  await new Promise(setImmediate)
  expect(batch).toHaveBeenCalledOnce()
  answered.resolve(true)
  await Promise.all([first, others])
  expect(batch).toHaveBeenCalledTimes(2)
  await environment.close()
  const opened = vi.mocked(open).mock.calls.length
  await expect(write('d')).rejects.toThrow('The store is closed.')
  expect(open).toHaveBeenCalledTimes(opened)
})

// Prints the results of a vote and a commit while the disk is full, and once there is room again.
const fillingProgram = `
  import { closeSync, fstatSync, ftruncateSync, openSync, rmSync, writeSync } from 'node:fs'
  import { makeNote } from './test/test-store.ts'
  import { lmdb } from './src/index.ts'
  const [disk] = process.argv.slice(1)
  const resource = lmdb({ path: disk + '/store', durability: 'weak' })
  await resource.start({ participant: 'inventory' })
  const commit = async (key) => {
    const branch = await resource.open({ lockTimeoutMs: 30 })
    await branch.session.store.put(key, 'x'.repeat(50_000))
    const { kind, reason } = await branch.commit({ ...makeNote(), rowAlways: true })
    return [kind, reason?.message, resource.read(key)?.length]
  }
  for (let count = 0; count < 40; count += 1) await commit('old ' + count) // what lmdb does wrong when a write fails begins at 1 MB
  const results = [await commit('before')]
  const balloon = openSync(disk + '/balloon', 'w')
  try {
    while (writeSync(balloon, Buffer.alloc(4096)) > 0);
  } catch {}
  for (let count = 0; count < 100; count += 1) await commit('new ' + count)
  results.push(await commit('meanwhile'), resource.read('before').length)
  ftruncateSync(balloon, fstatSync(balloon).size - 20_000) // room for the locks of another store, but not for all of its files
  closeSync(balloon)
  const other = lmdb({ path: disk + '/other', durability: 'weak' })
  results.push(await other.start({ participant: 'inventory' }).catch((error) => error.message))
  rmSync(disk + '/balloon')
  results.push(await commit('afterwards'))
  console.log(JSON.stringify(results))
  await resource.stop()
`

const canMount = process.platform === 'linux' && spawnSync('unshare', ['-rm', 'true']).status === 0

test.runIf(canMount)(
  'a full disk does not crash the process: writes fail, reads work, and writes succeed once there is room',
  async () => {
    await using testStore = new TestStore()
    mkdirSync(testStore.path)
    const mounted =
      'mount -t tmpfs -o size=8m none "$1" && exec "$2" --conditions=@verdict/source --input-type=module --eval "$3" "$1"'
    const args = ['-rm', 'sh', '-c', mounted, 'sh', testStore.path, process.execPath, fillingProgram]
    const child = spawn('unshare', args, { cwd: join(import.meta.dirname, '..'), stdio: ['ignore', 'pipe', 'ignore'] })
    const output = text(child.stdout)
    expect(await once(child, 'exit')).toEqual([0, null])
    expect(JSON.parse(await output)).toEqual([
      ['committed', null, 50_000],
      ['refused', expect.stringMatching(/failed \(.*; 0 MiB are free\)\. Free some space on its disk/), null],
      50_000,
      expect.stringMatching(/other cannot be opened: the disk is full; 0 MiB are free\./),
      ['committed', null, 50_000],
    ])
  },
)
