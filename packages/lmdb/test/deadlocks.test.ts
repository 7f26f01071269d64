import { systemClock } from '@verdict/runtime'
import { expect, test } from 'vitest'
import { type LmdbResource, type LmdbStore, lmdb } from '../src/index.ts'
import { context, makeNote, TestStore } from './test-store.ts'

/** Starts a resource on a clock that the test sets. */
async function start({ path }: TestStore) {
  const time = { nowMs: 0 }
  const resource = lmdb({ path, durability: 'weak', clock: { ...systemClock, nowMs: () => time.nowMs } })
  const { lockWaits } = await resource.start(context)
  if (lockWaits === undefined) throw new Error('The resource does not show its lock waits.')
  return { resource, lockWaits, time, [Symbol.asyncDispose]: () => resource.stop() }
}

/** Opens a branch, and runs the work until it ends or waits for a lock. */
async function begin(resource: LmdbResource, work: (store: LmdbStore) => Promise<unknown>) {
  const note = makeNote()
  const branch = await resource.open({ lockTimeoutMs: 60_000, id: note.id })
  work(branch.session.store).catch(() => {})
  await new Promise(setImmediate)
  return { id: note.id, note, branch }
}

test('a wait is reported once it has lasted for the given time, with its key and all conflicting holders', async () => {
  await using folder = new TestStore()
  await using started = await start(folder)
  const { resource, lockWaits, time } = started
  const readers = [await begin(resource, (store) => store.get('a')), await begin(resource, (store) => store.get('a'))]
  const writer = await begin(resource, (store) => store.getForUpdate('a'))
  time.nowMs = 19
  expect(await lockWaits.read(20)).toBeUndefined()
  time.nowMs = 20
  const blockers = readers.map(({ id }) => ({ transaction: id }))
  expect(await lockWaits.read(20)).toEqual([{ waiter: writer.id, what: 'key "a"', blockers }])
})

test('a wait names an earlier waiter only if no holder blocks it', async () => {
  await using folder = new TestStore()
  await using started = await start(folder)
  const { resource, lockWaits } = started
  const holder = await begin(resource, (store) => store.get('a'))
  const writer = await begin(resource, (store) => store.getForUpdate('a'))
  await begin(resource, (store) => store.get('a'))
  await begin(resource, (store) => store.get('a'))
  await begin(resource, (store) => store.getForUpdate('a'))
  expect((await lockWaits.read(0))?.map(({ blockers }) => blockers)).toEqual(
    [holder, writer, writer, holder].map(({ id }) => [{ transaction: id }]),
  )
})

test('a wait names a holder that was prepared before a restart', async () => {
  await using folder = new TestStore()
  const first = await folder.start()
  const holder = await begin(first, (store) => store.put('a', 1))
  expect(await holder.branch.prepare(holder.note)).toEqual({ kind: 'prepared' })
  await first.stop()
  await using started = await start(folder)
  const lister = await begin(started.resource, (store) => store.list())
  expect(await started.lockWaits.read(0)).toEqual([
    { waiter: lister.id, what: 'the list of all keys', blockers: [{ transaction: holder.id }] },
  ])
})
