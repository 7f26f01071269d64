import { type Epoch, groupOf } from '@verdict/protocol'
import { expect, test } from 'vitest'
import { decode, encode } from '../src/codec.ts'
import { Environment } from '../src/environment.ts'
import { context, makeNote, TestStore } from './test-store.ts'

/** A store as the first version left it, with a committed row and a tombstone. */
async function firstRelease(
  testStore: TestStore,
  format = 1,
): Promise<Record<'committed' | 'buried', ReturnType<typeof makeNote>>> {
  const [committed, buried] = [makeNote(), makeNote()]
  const environment = new Environment(testStore.path)
  const { digest, token } = committed
  await environment.write([
    { space: 'meta', key: 'store', value: encode({ format, participant: context.participant }) },
    { space: 'ended', key: committed.id, value: encode({ state: 'committed', digest, token }) },
    { space: 'ended', key: buried.id, value: encode({ state: 'aborted', digest: buried.digest }) },
  ])
  await environment.close()
  return { committed, buried }
}

test('a store of the first version stays usable, its rows are cleaned up, and that version refuses it from then on', async () => {
  await using testStore = new TestStore()
  const { committed, buried } = await firstRelease(testStore)
  const resource = await testStore.start()
  const { id, digest, token } = committed
  expect(await resource.look(id)).toMatchObject({ state: 'committed', digest, token })
  const group = groupOf(id)
  expect(await resource.raiseFloor(group, 7 as Epoch)).toBe('raised')
  expect(await resource.collect(group, 10)).toEqual({ deleted: 1, logged: [{ id, digest, token }], last: undefined })
  expect(await resource.look(buried.id)).toEqual({ state: 'nothing' })
  await resource.forget([id])
  const copy = await resource.open({ lockTimeoutMs: 100 })
  await copy.session.store.put('a', 1)
  expect(await copy.prepare(committed)).toEqual({ kind: 'expired' })
  await resource.stop()
  const environment = new Environment(testStore.path)
  expect(decode(environment.get('meta', 'store') ?? new Uint8Array())).toMatchObject({ format: 2 })
  await environment.close()
})

test('a store of a later version is not modified', async () => {
  await using testStore = new TestStore()
  await firstRelease(testStore, 4)
  await expect(testStore.start()).rejects.toThrow('format 4, but this version of Verdict reads formats up to 3')
})

test('concurrent raises of a floor leave the highest value', async () => {
  await using testStore = new TestStore()
  const resource = await testStore.start()
  const group = groupOf(makeNote().id)
  const raised = await Promise.all([7, 9, 8, 9].map((floor) => resource.raiseFloor(group, floor as Epoch)))
  expect(raised).toEqual(['raised', 'raised', 'stood', 'stood'])
  await resource.stop()
  expect([...(await (await testStore.start()).floors())]).toEqual([[group, 9]])
})
