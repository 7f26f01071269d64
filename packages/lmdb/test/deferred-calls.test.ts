import type { BranchNote, CallTry, DeferredCallStore, NewCall, OpenCall } from '@verdict/participant'
import { encodePayload, groupOf } from '@verdict/protocol'
import { callKey } from '@verdict/protocol/internal'
import { expect, test } from 'vitest'
import { Environment } from '../src/environment.ts'
import { readMark } from '../src/format.ts'
import { type LmdbResource, type LmdbSession, lmdb } from '../src/index.ts'
import { context, makeNote, TestStore } from './test-store.ts'

const input = encodePayload({ order: 7 }, 'an input')
const reason = { code: 'down', message: 'no answer', retryable: true }
const options = { lockTimeoutMs: 100 }

function deferring(more: Partial<NewCall> = {}): BranchNote & { readonly calls: readonly [NewCall] } {
  const note = makeNote()
  return { ...note, calls: [{ key: callKey(note.id, 1), operation: 'publish', input, ...more }] }
}

async function start(
  store: TestStore,
): Promise<{ readonly resource: LmdbResource; readonly calls: DeferredCallStore }> {
  const resource = lmdb({ path: store.path, durability: 'weak' })
  const { calls } = await resource.start(context)
  if (calls === undefined) throw new Error('the store keeps no deferred calls')
  return { resource, calls }
}

async function formatOf(store: TestStore): Promise<number | undefined> {
  const environment = new Environment(store.path)
  try {
    return readMark(environment)?.format
  } finally {
    await environment.close()
  }
}

test('a call survives restarts before and after its commit, and runs once', async () => {
  await using store = new TestStore()
  const note = deferring()
  const [{ key }] = note.calls
  const due = { groups: [groupOf(note.id)], operations: ['publish'] }
  const first = await start(store)
  expect(await (await first.resource.open(options)).prepare(note)).toEqual({ kind: 'prepared' })
  expect(await first.calls.look(due, 10)).toMatchObject({ count: 0, hasInterrupted: false, isEmpty: true })
  await first.resource.stop()

  const second = await start(store)
  expect(await second.resource.finish(note, 'committed')).toBe('done')
  expect(await second.calls.look(due, 10)).toMatchObject({ count: 1, hasInterrupted: false })
  const claiming = { ...due, isInterrupted: false, leaseMs: 0 }
  expect(await second.calls.claim(claiming)).toEqual({ key, tries: 1, forgiven: 0, isCounted: true })
  await second.resource.stop()

  const third = await start(store)
  expect(await third.calls.look(due, 10)).toMatchObject({ count: 0, hasInterrupted: true })
  const of = await third.calls.claim({ ...claiming, isInterrupted: true })
  const open = (await third.calls.open(of as CallTry, options)) as OpenCall
  expect(open).toMatchObject({ operation: 'publish', input })
  expect(await third.calls.open(of as CallTry, options)).toBeUndefined()
  await (open.session as LmdbSession).store.put('published', 7)
  expect(await open.commit()).toEqual({ kind: 'committed' })
  expect([third.resource.read('published'), await third.calls.open(of as CallTry, options)]).toEqual([7, undefined])
  await third.resource.stop()

  const last = await start(store)
  expect(await last.calls.look(due, 10)).toMatchObject({ count: 0, hasInterrupted: false })
  await last.resource.stop()
})

test('a call of an aborted branch is deleted', async () => {
  await using store = new TestStore()
  const note = deferring()
  const { resource, calls } = await start(store)
  await (await resource.open(options)).prepare(note)
  expect(await resource.finish(note, 'aborted')).toBe('done')
  expect(await calls.look({ groups: [groupOf(note.id)], operations: ['publish'] }, 10)).toMatchObject({ count: 0 })
  await resource.stop()
})

test('a failed attempt changes nothing once a later attempt has begun', async () => {
  await using store = new TestStore()
  const note = deferring()
  const [{ key }] = note.calls
  const { resource, calls } = await start(store)
  expect(await (await resource.open(options)).commit({ ...note, rowAlways: false })).toEqual({ kind: 'committed' })
  const due = { groups: [groupOf(note.id)], operations: ['publish'], isInterrupted: false, leaseMs: 0 }
  const second = await calls.claim(due)
  await calls.settle({ key, tries: 1, forgiven: 0, isCounted: false }, { state: 'failed', reason })
  const open = await calls.open(second as CallTry, options)
  expect(open).toBeDefined()
  await open?.rollback()
  await calls.settle(second as CallTry, { state: 'waiting', pauseMs: 0, reason })
  expect(await calls.claim(due)).toEqual({ key, tries: 2, forgiven: 0, isCounted: true })
  await resource.stop()
})

test('an earlier release opens the store although its last prepared branches with calls ended concurrently', async () => {
  await using store = new TestStore()
  const notes = [deferring(), deferring()]
  const { resource } = await start(store)
  for (const note of notes) await (await resource.open(options)).prepare(note)
  await Promise.all(notes.map((note) => resource.finish(note, 'committed')))
  await resource.stop()
  expect(await formatOf(store)).toBe(2)
})

test('an earlier release refuses the store only while a prepared branch has calls, which it would lose', async () => {
  await using store = new TestStore()
  const [one, other] = [deferring(), deferring()]
  const { resource } = await start(store)
  for (const note of [one, other]) await (await resource.open(options)).prepare(note)
  await resource.finish(one, 'committed')
  await resource.stop()
  expect(await formatOf(store)).toBe(3)
  const next = await start(store)
  await next.resource.finish(other, 'committed')
  await next.resource.stop()
  expect(await formatOf(store)).toBe(2)
})

test('a first attempt is claimed once, and a poll reports it as interrupted unless it is running', async () => {
  await using store = new TestStore()
  const note = deferring({ leaseMs: 60_000 })
  const [{ key }] = note.calls
  const queue = { operation: 'publish', group: groupOf(note.id), count: 0 }
  const due = { groups: [queue.group], operations: ['publish'] }
  const { resource, calls } = await start(store)
  expect(await calls.claimNew?.(key, 0)).toBeUndefined()
  await (await resource.open(options)).commit({ ...note, rowAlways: false })
  expect((await calls.look(due, 10)).queues).toMatchObject([{ ...queue, first: { key } }])
  const of = { key, tries: 1, forgiven: 0, isCounted: true }
  expect(await Promise.all([calls.claimNew?.(key, 0), calls.claimNew?.(key, 0)])).toEqual([of, undefined])
  expect(await calls.claimNew?.(key, 0)).toBeUndefined()
  const open = await calls.open(of, options)
  expect(await calls.look(due, 10)).toMatchObject({ hasInterrupted: false, isEmpty: false })
  await open?.rollback()
  expect((await calls.look(due, 10)).queues).toEqual([{ ...queue, interrupted: { key, tries: 1 } }])
  await resource.stop()
})

/** Stores a call, and opens its first attempt with a lease that has already ended. */
async function run(
  { resource, calls }: Awaited<ReturnType<typeof start>>,
  note: ReturnType<typeof deferring>,
): Promise<OpenCall> {
  await (await resource.open(options)).commit({ ...note, rowAlways: false })
  const of = await calls.claimNew?.(note.calls[0].key, 0)
  return (await calls.open(of as CallTry, options)) as OpenCall
}

test('a rollback during the commit of a call does not let a claim bring the call back', async () => {
  await using store = new TestStore()
  const started = await start(store)
  const note = deferring()
  const open = await run(started, note)
  const committing = open.commit()
  await open.rollback()
  const claim = { groups: [groupOf(note.id)], operations: ['publish'], isInterrupted: true, leaseMs: 0 }
  expect(await started.calls.claim(claim)).toBeUndefined()
  expect(await committing).toEqual({ kind: 'committed' })
  expect(await started.calls.find(note.calls[0].key)).toBeUndefined()
  await started.resource.stop()
})

test('a hanging call that has locked the set of keys does not block the bookkeeping of another call', async () => {
  await using store = new TestStore()
  const started = await start(store)
  const hanging = await run(started, deferring({ operation: 'hang' }))
  await (hanging.session as LmdbSession).store.list()
  await (hanging.session as LmdbSession).store.put('order', 7)
  const [note, next] = [deferring(), deferring()]
  expect(await (await run(started, note)).commit(next.calls)).toEqual({ kind: 'committed' })
  const due = { groups: [groupOf(note.id)], operations: ['hang', 'publish'] }
  expect(await started.calls.look(due, 10)).toMatchObject({ count: 1, hasInterrupted: false })
  await started.resource.stop()
})
