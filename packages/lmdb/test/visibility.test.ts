import { describe, expect, test } from 'vitest'
import { type LmdbStore, LockTimeoutError } from '../src/index.ts'
import { commit, makeNote, TestStore } from './test-store.ts'

// LMDB needs no `watchStatements`, because no read in a branch passes a prepared write (rule R38).

type Work<T> = (store: LmdbStore) => Promise<T>

const change: Work<void> = (store) => store.put('order/1', 'paid')
const add: Work<void> = (store) => store.put('order/2', 'new')
const remove: Work<void> = (store) => store.delete('order/1')
const list: Work<unknown> = async (store) => (await store.list({ prefix: 'order/' })).map(({ value }) => value)

describe.each([
  ['a branch', { readOnly: false, restarts: false }],
  ['a read-only branch', { readOnly: true, restarts: false }],
  ['a branch after a restart', { readOnly: false, restarts: true }],
])('%s waits for a prepared commit (R38)', (_, { readOnly, restarts }) => {
  test.each<[string, Work<void>, Work<unknown>, unknown]>([
    ['a changed key', change, (store) => store.get('order/1'), 'paid'],
    ['a key that is still absent', add, (store) => store.get('order/2'), 'new'],
    ['a deleted key', remove, (store) => store.get('order/1'), undefined],
    ['a range with a changed key', change, list, ['paid']],
    ['a range with a new key', add, list, ['open', 'new']],
    ['a range with a deleted key', remove, list, []],
  ])('when it reads %s', async (_what, write, read, expected) => {
    await using folder = new TestStore()
    let resource = await folder.start()
    await commit(resource, (store) => store.put('order/1', 'open'))
    const writer = await resource.open({ lockTimeoutMs: 100 })
    await write(writer.session.store)
    const note = makeNote()
    await writer.prepare(note)
    if (restarts) resource = await resource.stop().then(() => folder.start())

    const impatient = await resource.open({ lockTimeoutMs: 1, readOnly })
    await expect(read(impatient.session.store)).rejects.toThrow(LockTimeoutError)
    await impatient.rollback()
    const reader = await resource.open({ lockTimeoutMs: 10_000, readOnly })
    const [value] = await Promise.all([read(reader.session.store), resource.finish(note, 'committed')])
    expect(value).toEqual(expected)
    await reader.rollback()
  })
})
