import { readdirSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { type Epoch, encodePayload, groupOf, type TransactionId } from '@verdict/protocol'
import { callKey } from '@verdict/protocol/internal'
import { open, type RootDatabase } from 'lmdb'
import { afterEach, expect, test, vi } from 'vitest'
import { LmdbBrokenError, type LmdbClock, LmdbLimitError, type LmdbResource, lmdb } from '../src/index.ts'
import { backupBatch, maxSnapshots } from '../src/limits.ts'
import { commit, context, makeNote, TestStore } from './test-store.ts'

vi.mock('lmdb', async (load) => {
  const lmdb = await load<typeof import('lmdb')>()
  return { ...lmdb, open: vi.fn(lmdb.open) }
})

afterEach(() => vi.restoreAllMocks())

/** LMDB's own database of the last opened store. */
const lastOpened = (): RootDatabase => vi.mocked(open).mock.results.at(-1)?.value

/** The read transactions that keep LMDB from reusing pages. */
function countReaders(): number {
  lastOpened().resetReadTxn()
  const readers = lastOpened().readerList()
  return readers.match(/^ *\d+ [\da-f]+ \d+$/gm)?.length ?? 0
}

const longMs = 20_000

async function joined(resource: LmdbResource) {
  const branch = await resource.open({ lockTimeoutMs: longMs })
  const steps = branch.snapshot?.()
  if (steps === undefined) throw new Error('the branch has no method snapshot')
  await steps.join()
  return { branch, steps, store: branch.session.store }
}

async function opened(resource: LmdbResource) {
  const snapshot = await joined(resource)
  await snapshot.steps.close(longMs)
  await snapshot.steps.pin()
  return { ...snapshot, facts: await snapshot.steps.reopen() }
}

async function written(resource: LmdbResource, key: string) {
  const branch = await resource.open({ lockTimeoutMs: longMs })
  await branch.session.store.put(key, 'new')
  return branch
}

const loneNote = () => ({ ...makeNote(), rowAlways: true })

/** Delays the next write until the returned function is called. */
function stallWrite(): () => void {
  const [root, resumed] = [lastOpened(), Promise.withResolvers<void>()]
  const batch = root.batch.bind(root)
  vi.spyOn(root, 'batch').mockImplementationOnce((changes) => resumed.promise.then(() => batch(changes)))
  return resumed.resolve
}

/** A clock whose timers run only by `expire`. */
function manualClock(): LmdbClock & { expire(): void } {
  const timers = new Set<() => void>()
  return {
    nowMs: () => 0,
    wallMs: () => 0,
    after(_, callback) {
      timers.add(callback)
      return { cancel: () => timers.delete(callback) }
    },
    expire() {
      for (const callback of timers) callback()
    },
  }
}

test('list in a snapshot pages through one moment, and neither waits for writers nor blocks them', async () => {
  await using testStore = new TestStore()
  const resource = await testStore.start()
  await commit(resource, async (store) => {
    for (const key of ['a', 'k1', 'k2', 'k3']) await store.put(key, 'old')
  })
  const note = makeNote()
  await (await written(resource, 'k0')).prepare(note)
  const { store } = await opened(resource)
  expect(await store.list({ prefix: 'k', limit: 1 })).toEqual([{ key: 'k1', value: 'old' }])
  await resource.finish(note, 'committed')
  await commit(resource, async (store) => {
    await store.delete('k2')
    for (const key of ['k3', 'k4']) await store.put(key, 'new')
  })
  expect(await store.list({ prefix: 'k', after: 'k1' })).toEqual(['k2', 'k3'].map((key) => ({ key, value: 'old' })))
  expect(resource.list({ prefix: 'k' }).map(({ key }) => key)).toEqual(['k0', 'k1', 'k3', 'k4'])
  await expect(store.list({ limit: 1001 })).rejects.toThrow(LmdbLimitError)
  await expect(store.get('k'.repeat(1025))).rejects.toThrow(LmdbLimitError)
})

test('a snapshot refuses put, delete and getForUpdate with advice', async () => {
  await using testStore = new TestStore()
  const resource = await testStore.start()
  for (const method of ['put', 'delete', 'getForUpdate'] as const) {
    const { store } = await opened(resource)
    expect(resource.explain(await store[method]('a', 1).catch((error: unknown) => error))).toEqual({
      code: 'resource-refused',
      message: '"a" cannot be changed or locked in a snapshot. Read it with get, or use a transaction.',
      retryable: false,
    })
  }
})

test('every end of a branch releases its read transaction, also if another snapshot shares it', async () => {
  await using testStore = new TestStore()
  const resource = await testStore.start()
  type Branch = Awaited<ReturnType<LmdbResource['open']>>
  const ends: readonly ((branch: Branch) => Promise<unknown>)[] = [
    (branch) => branch.rollback(),
    async (branch) => branch.endReadOnly?.(),
    (branch) => branch.prepare(makeNote()),
    (branch) => branch.prepare(makeNote({ serializable: true })),
    (branch) => branch.commit(loneNote()),
  ]
  for (const [round, end] of ends.entries()) {
    await commit(resource, (store) => store.put('a', round))
    const [first, second] = [await opened(resource), await opened(resource)]
    await commit(resource, (store) => store.put('a', 'later'))
    await end(first.branch)
    await first.branch.rollback()
    await expect(first.store.get('a')).rejects.toThrow('has ended')
    expect([await second.store.get('a'), countReaders()]).toEqual([round, 1])
    await end(second.branch)
    expect(countReaders()).toBe(0)
  }
  const { store } = await opened(resource)
  await resource.stop()
  await expect(store.list()).rejects.toThrow('has ended')
})

test('a failed write ends all snapshots, so that their read transactions cannot hide a failed meta page', async () => {
  await using testStore = new TestStore()
  const resource = await testStore.start()
  const { store, branch } = await opened(resource)
  vi.spyOn(lastOpened(), 'batch').mockRejectedValueOnce(new Error('Input/output error'))
  expect(await (await written(resource, 'a')).commit(loneNote())).toMatchObject({ kind: 'refused' })
  expect(countReaders()).toBe(0)
  await expect(store.get('a')).rejects.toThrow(LmdbBrokenError)
  await branch.rollback()
  expect(await (await opened(resource)).store.get('a')).toBeUndefined()
})

test("snapshots are limited, so that they leave some of LMDB's reader slots free", async () => {
  await using testStore = new TestStore()
  const resource = await testStore.start()
  const { branch } = await joined(resource)
  for (let count = 1; count < maxSnapshots; count++) await joined(resource)
  await expect(joined(resource)).rejects.toMatchObject({ reason: { code: 'overloaded', retryable: true } })
  await branch.rollback()
  await opened(resource)
})

test('close waits until a one-phase commit in progress is visible, and fails if that takes too long', async () => {
  await using testStore = new TestStore()
  const clock = manualClock()
  const resource = await testStore.start({ clock })
  const [first, second] = [await joined(resource), await joined(resource)]
  const resume = stallWrite()
  const committed = (await written(resource, 'a')).commit(loneNote())
  const closing = first.steps.close(250)
  await new Promise(setImmediate)
  clock.expire()
  await Promise.allSettled([closing])
  const pinning = second.steps.close(250).then(() => second.steps.pin())
  resume()
  await Promise.all([pinning, committed])
  await expect(closing).rejects.toThrow('took longer than 250 ms')
  expect(await second.store.get('a')).toBe('new')
})

test('a commit that waits at the gate goes before a later snapshot, and is seen by it', async () => {
  await using testStore = new TestStore()
  const resource = await testStore.start()
  const [first, second] = [await joined(resource), await joined(resource)]
  await first.steps.close(longMs)
  const note = loneNote()
  const committed = (await written(resource, 'a')).commit(note)
  await resource.raiseFloor(groupOf(note.id), 1 as Epoch) // a later write, which does not wait at the gate
  expect(await resource.look(note.id)).toEqual({ state: 'nothing' })
  const pinning = second.steps.close(longMs).then(() => second.steps.pin())
  await first.steps.pin()
  await first.steps.reopen()
  await Promise.all([committed, pinning])
  expect([await first.store.get('a'), await second.store.get('a')]).toEqual([undefined, 'new'])
})

test('inDoubt(0) lists a branch while its commit is written, even if the clock has stepped back', async () => {
  await using testStore = new TestStore()
  const clock = manualClock()
  const resource = await testStore.start({ clock })
  const note = makeNote()
  await (await written(resource, 'a')).prepare(note)
  clock.nowMs = () => -1000
  const resume = stallWrite()
  const finished = resource.finish(note, 'committed')
  const listed = await resource.inDoubt(0, 10)
  resume()
  await finished
  expect(listed).toMatchObject([{ id: note.id }])
})

test('a snapshot reports each group once, also if the name of one begins with that of another', async () => {
  await using testStore = new TestStore()
  const resource = await testStore.start()
  const ids = ['main', 'main', 'main2', 'mains'].map((name) => makeNote().id.replace('main', name) as TransactionId)
  for (const id of ids) await (await written(resource, 'a')).commit({ ...loneNote(), id })
  expect((await opened(resource)).facts.groups.toSorted()).toEqual([...new Set(ids.map(groupOf))].toSorted())
})

test('a backup has the data, journal, floors, deferred calls and schedules of its snapshot, and no prepared branch', async () => {
  await using testStore = new TestStore()
  await using source = new AsyncDisposableStack()
  const resource = source.adopt(lmdb({ path: testStore.path, durability: 'weak' }), (started) => started.stop())
  const before = await resource.start(context)
  const [done, held] = [loneNote(), makeNote()]
  const group = groupOf(done.id)
  const callOf = (id: TransactionId) => ({ key: callKey(id, 1), operation: 'mail', input: encodePayload(1, 'input') })
  const keys = ['', ...Array.from({ length: backupBatch.entries + 1 }, (_, at) => `ü ${at}`)]
  const large = 'x'.repeat(300_000)
  await commit(resource, async (store) => {
    for (const key of keys) await store.put(key, key)
    await store.put('large', large)
  })
  await (await written(resource, 'done')).commit({ ...done, calls: [callOf(done.id)] })
  await (await written(resource, 'held')).prepare({ ...held, calls: [callOf(held.id)] })
  await resource.raiseFloor(group, 3 as Epoch)
  const schedule = { text: '0 * * * *', lastMs: 5 }
  await before.schedules?.move({ group, name: 'hourly', from: undefined, to: schedule })
  const { store } = await opened(resource)
  await resource.finish(held, 'committed')
  const path = join(dirname(testStore.path), 'backups', 'first')
  await Promise.all([resource.backup(store, path), commit(resource, (store) => store.delete('large'))])

  const copy = source.adopt(lmdb({ path, durability: 'weak' }), (started) => started.stop())
  const after = await copy.start(context)
  expect(keys.map((key) => copy.read(key))).toEqual(keys)
  expect([copy.read('large') === large, copy.read('done'), copy.read('held')]).toEqual([true, 'new', undefined])
  expect([await copy.look(done.id), await copy.look(held.id)]).toMatchObject([
    { state: 'committed' },
    { state: 'nothing' },
  ])
  expect(await copy.floors()).toEqual(new Map([[group, 3]]))
  expect(await after.calls?.look({ groups: [group], operations: ['mail'] }, 10)).toMatchObject({ count: 1 })
  expect((await after.schedules?.read(group))?.rows.get('hourly')).toMatchObject(schedule)
  expect(after.store?.lineage).not.toBe(before.store?.lineage)
})

test('a backup outside a snapshot, into an existing folder, or whose snapshot ends fails and leaves nothing', async () => {
  await using testStore = new TestStore()
  const resource = await testStore.start()
  const parent = dirname(testStore.path)
  const [path, files] = [join(parent, 'backup'), readdirSync(parent)]
  const { session } = await written(resource, 'a')
  await expect(resource.backup(session.store, path)).rejects.toThrow('inside verdict.snapshot')
  const { store, branch } = await opened(resource)
  await expect(resource.backup(store, testStore.path)).rejects.toThrow('Choose a new folder')
  const writing = resource.backup(store, path)
  await branch.rollback()
  await expect(writing).rejects.toThrow('The snapshot has ended')
  expect(readdirSync(parent)).toEqual(files)
})
