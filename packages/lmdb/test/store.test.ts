import { afterEach, beforeEach, expect, test } from 'vitest'
import { encode } from '../src/codec.ts'
import { Environment } from '../src/environment.ts'
import { LmdbLimitError, type LmdbResource, LockDeadlockError, LockTimeoutError } from '../src/index.ts'
import { maxBranchBytes, maxKeyBytes } from '../src/limits.ts'
import { commit, makeNote, TestStore } from './test-store.ts'

let testStore: TestStore
let resource: LmdbResource

beforeEach(async () => {
  testStore = new TestStore()
  resource = await testStore.start()
})
afterEach(() => testStore[Symbol.asyncDispose]())

const open = async () => (await resource.open({ lockTimeoutMs: 30 })).session.store

test('values are plain data, also after a restart of the process', async () => {
  const value = { text: 'ü', list: [1, null, true], at: new Date(0), bytes: new Uint8Array([1, 2]), large: 2n ** 60n }
  await commit(resource, (store) => store.put('a', value))
  await resource.stop()
  const again = await testStore.start()
  const read = again.read('a') as typeof value
  expect({ ...read, bytes: [...read.bytes] }).toEqual({ ...value, bytes: [1, 2] })
  expect(again.read('b')).toBeUndefined()
})

test('a value can be read as soon as its branch is committed, while other readers read continuously', async () => {
  let isDone = false
  const reading = (async () => {
    for (; !isDone; await new Promise(setImmediate)) resource.read('other')
  })()
  for (let round = 0; round < 100; round += 1) {
    await commit(resource, (store) => store.put('a', round))
    expect(resource.read('a')).toBe(round)
  }
  isDone = true
  await reading
})

test("a list is in the order of bytes, includes the branch's own changes, and continues where the last one ended", async () => {
  await commit(resource, async (store) => {
    for (const key of ['b/2', 'b/10', 'a', 'b/é', 'b/z', 'c']) await store.put(key, key)
  })
  const store = await open()
  await store.delete('b/2')
  await store.put('b/1', 'new')
  expect((await store.list({ prefix: 'b/' })).map(({ key }) => key)).toEqual(['b/1', 'b/10', 'b/z', 'b/é'])
  expect((await store.list({ prefix: 'b/', after: 'b/10', limit: 1 })).map(({ key }) => key)).toEqual(['b/z'])
  expect(resource.list({ prefix: 'b/' }).map(({ key }) => key)).toEqual(['b/10', 'b/2', 'b/z', 'b/é'])
  expect(resource.list({ after: 'b/z' }).map(({ key }) => key)).toEqual(['b/é', 'c'])
})

test('no branch adds or removes a key while another one has listed them; values can still change', async () => {
  await commit(resource, async (store) => {
    for (const key of ['a', 'y', 'z']) await store.put(key, 1)
  })
  const [lister, writer] = [await open(), await open()]
  await lister.list({ prefix: 'a' })
  await expect(writer.put('ab', 1)).rejects.toThrow(LockTimeoutError)
  await expect(writer.delete('z')).rejects.toThrow(LockTimeoutError)
  await expect((await open()).put('y', 2)).resolves.toBeUndefined()
})

test('two branches add keys at the same time', async () => {
  const [one, other] = [await open(), await open()]
  await one.put('a', 1)
  await expect(other.put('b', 1)).resolves.toBeUndefined()
})

test('readers share a key, and a writer waits for them', async () => {
  await commit(resource, (store) => store.put('a', 1))
  const [one, other, writer] = [await open(), await open(), await open()]
  expect([await one.get('a'), await other.get('a')]).toEqual([1, 1])
  await expect(writer.put('a', 2)).rejects.toThrow(LockTimeoutError)
  await expect(writer.getForUpdate('a')).rejects.toThrow(LockTimeoutError)
})

test('a branch that writes a key and reads it at the same time locks it against readers until its end', async () => {
  await commit(resource, (store) => store.put('a', 1))
  const [first, second] = [await resource.open({ lockTimeoutMs: 30 }), await resource.open({ lockTimeoutMs: 5_000 })]
  await first.session.store.put('a', 2)
  const both = Promise.all([second.session.store.put('a', 3), second.session.store.get('a')])
  await first.rollback()
  await both
  await expect((await open()).get('a')).rejects.toThrow(LockTimeoutError)
})

test('if two branches read a key and then write it, the second fails at once with a deadlock', async () => {
  await commit(resource, (store) => store.put('a', 1))
  const [one, other] = [await open(), await open()]
  await one.get('a')
  await other.get('a')
  const waiting = one.put('a', 2)
  const victim = await other.put('a', 2).catch((error: unknown) => error)
  expect(victim).toBeInstanceOf(LockDeadlockError)
  expect(resource.explain(victim)).toMatchObject({ code: 'deadlock', retryable: true, heldBy: [{ mode: 'shared' }] })
  await expect(waiting).rejects.toThrow(LockTimeoutError) // the victim is still open
})

test('no key of a user can collide with a row of Verdict', async () => {
  const note = makeNote()
  await commit(resource, async (store) => {
    for (const key of ['', 'e', note.id, `p${note.id}`, `e${note.id}`, 'mstore']) await store.put(key, 'user')
  })
  expect(await resource.look(note.id)).toEqual({ state: 'nothing' })
  expect(resource.list()).toHaveLength(6)
  expect(await resource.inDoubt(0, 10)).toEqual([])
})

test('every method refuses a key that ends in half a character, so two keys never collide', async () => {
  const [flower, smile] = ['Anna 🌸'.slice(0, 6), 'Anna 😀'.slice(0, 6)]
  const store = await open()
  for (const key of [flower, smile]) {
    const refused = expect.objectContaining({ name: 'LmdbLimitError', message: expect.stringContaining('is cut in') })
    await expect(store.put(key, 1)).rejects.toEqual(refused)
    await expect(store.get(key)).rejects.toEqual(refused)
    await expect(store.list({ prefix: key })).rejects.toEqual(refused)
    expect(() => resource.read(key)).toThrow(LmdbLimitError)
    expect(() => resource.list({ after: key })).toThrow(LmdbLimitError)
  }
  await expect(store.put('Anna 🌸', 1)).resolves.toBeUndefined()
})

test('a branch that an earlier version prepared with half a character in a key ends as before', async () => {
  const [key, note] = ['Anna 🌸'.slice(0, 6), makeNote()]
  await resource.stop()
  const environment = new Environment(testStore.path)
  const row = { ...note, preparedAtWallMs: 0, writes: [[key, encode(1)]], locks: [[`key ${key}`, 'exclusive']] }
  await environment.write([{ space: 'prepared', key: note.id, value: encode(row) }])
  await environment.close()
  resource = await testStore.start()
  expect(await resource.finish(note, 'committed')).toBe('done')
  expect(resource.read(key.toWellFormed())).toBe(1)
})

test("a list continues in the order of bytes, which differs from JavaScript's for characters beyond 16 bits", async () => {
  await commit(resource, (store) => store.put('😀/1', 1))
  expect(resource.list({ prefix: '😀/', after: '～' }).map(({ key }) => key)).toEqual(['😀/1'])
})

test('oversized data is refused with a reason, and an unsupported value is reported as the caller’s mistake', async () => {
  const store = await open()
  const tooMuch = await store.put('a', new Uint8Array(maxBranchBytes)).catch((error: unknown) => error)
  expect(tooMuch).toBeInstanceOf(LmdbLimitError)
  expect(resource.explain(tooMuch)).toMatchObject({ code: 'resource-refused', retryable: false })
  await expect(store.get('k'.repeat(maxKeyBytes + 1))).rejects.toThrow(LmdbLimitError)
  await expect(store.put('k'.repeat(maxKeyBytes), 1)).resolves.toBeUndefined()
  await expect(store.list({ limit: 1001 })).rejects.toThrow(LmdbLimitError)
  await expect(store.put('a', undefined)).rejects.toThrow(TypeError)
})

test('branches beyond the capacity are refused, and prepared branches count towards it', async () => {
  await resource.stop()
  resource = await testStore.start({ capacity: 1 })
  const branch = await resource.open({ lockTimeoutMs: 30 })
  await branch.session.store.put('a', 1)
  const note = makeNote()
  await branch.prepare(note)
  await expect(resource.open({ lockTimeoutMs: 30 })).rejects.toMatchObject({ reason: { code: 'overloaded' } })
  await resource.finish(note, 'committed')
  await expect(resource.open({ lockTimeoutMs: 30 })).resolves.toBeDefined()
})
