import { afterEach, beforeEach, expect, test } from 'vitest'
import type { LmdbResource } from '../src/index.ts'
import { makeNote, TestStore } from './test-store.ts'

let testStore: TestStore
let resource: LmdbResource

beforeEach(async () => {
  testStore = new TestStore()
  resource = await testStore.start()
})
afterEach(() => testStore[Symbol.asyncDispose]())

/** Ends the branch in both ways, each after the same work. */
async function refusals(work: (branch: Awaited<ReturnType<LmdbResource['open']>>) => Promise<void>, readOnly = false) {
  const reasons: string[] = []
  for (const end of ['prepare', 'commit'] as const) {
    const [branch, note] = [await resource.open({ lockTimeoutMs: 5_000, readOnly }), makeNote()]
    await work(branch)
    const ended = await (end === 'prepare' ? branch.prepare(note) : branch.commit({ ...note, rowAlways: true }))
    reasons.push('reason' in ended ? ended.reason.message : ended.kind)
    expect(await resource.look(note.id)).toEqual({ state: 'nothing' })
  }
  return reasons
}

test('a branch is refused, without effect, while a write without an await still waits for its lock', async () => {
  const holder = await resource.open({ lockTimeoutMs: 30 })
  await holder.session.store.put('a', 'held')
  const messages = await refusals(async ({ session: { store } }) => {
    await store.put('b', 'one half')
    void store.put('a', 'other half')
  })
  expect(messages).toEqual([0, 1].map(() => expect.stringMatching(/a put was still running\. Await every query/)))
  expect(resource.read('b')).toBeUndefined()
  await expect((await resource.open({ lockTimeoutMs: 1 })).session.store.put('b', 1)).resolves.toBeUndefined()
})

test('a branch is refused if a write failed without being awaited', async () => {
  const messages = await refusals(async ({ session: { store } }) => {
    void store.put('a', 'never')
    await store.get('b')
  }, true)
  expect(messages).toEqual(
    [0, 1].map(() => expect.stringMatching(/a put had failed without being awaited\. Await every query/)),
  )
})
