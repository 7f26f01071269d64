import { InvariantError } from '@verdict/runtime/internal'
import * as fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import { OverlaySpace } from '../src/replica/overlay-space.ts'
import type { LogStore } from '../src/store/store.ts'

/** A store whose disk is a map. */
function storeOf(disk: Map<string, Uint8Array>): Pick<LogStore, 'get' | 'list'> {
  return {
    get: (key) => disk.get(key),
    list: (prefix, limit, after = '') =>
      [...disk]
        .filter(([key]) => key.startsWith(prefix) && key > after)
        .sort(([one], [other]) => (one < other ? -1 : 1))
        .slice(0, limit),
  }
}

const key = fc.constantFrom('a', 'a/1', 'a/2', 'a/3', 'b', 'b/1')
const action = fc.oneof(
  fc.record({ kind: fc.constant('put' as const), key, value: fc.nat(255) }),
  fc.record({ kind: fc.constant('delete' as const), key }),
  fc.record({ kind: fc.constantFrom('take' as const, 'land' as const) }),
)

test('reads return every earlier write: collected, being written, or on disk', async () => {
  await fc.assert(
    fc.property(fc.array(action, { maxLength: 40 }), (actions) => {
      const disk = new Map<string, Uint8Array>()
      const model = new Map<string, Uint8Array>()
      const space = new OverlaySpace(storeOf(disk))
      let underWay: ReadonlyMap<string, Uint8Array | undefined> | undefined
      for (const one of actions) {
        if (one.kind === 'put') {
          space.put(one.key, Uint8Array.of(one.value))
          model.set(one.key, Uint8Array.of(one.value))
        } else if (one.kind === 'delete') {
          space.delete(one.key)
          model.delete(one.key)
        } else if (one.kind === 'take' && underWay === undefined) underWay = space.take()
        else if (one.kind === 'land' && underWay !== undefined) {
          for (const [name, value] of underWay) {
            if (value === undefined) disk.delete(name)
            else disk.set(name, value)
          }
          space.landed()
          underWay = undefined
        }
        expect(space.list('', 100)).toEqual(storeOf(model).list('', 100))
        expect(space.list('a/', 2, 'a/1')).toEqual(storeOf(model).list('a/', 2, 'a/1'))
        expect(space.list('a', 1)).toEqual(storeOf(model).list('a', 1))
        for (const name of ['a', 'a/1', 'b/1']) expect(space.get(name)).toEqual(model.get(name))
      }
    }),
  )
})

test('a list reads only the changes that it needs, however many are unwritten', () => {
  const store = storeOf(new Map())
  const list = vi.spyOn(store, 'list')
  const space = new OverlaySpace(store)
  for (const prefix of ['a', 'b', 'c'])
    for (let number = 1_000; number < 3_000; number++) space.put(`${prefix}/${number}`, Uint8Array.of(1))
  const startsWith = vi.spyOn(String.prototype, 'startsWith')
  const listed = space.list('b/', 2, 'b/2000')
  const visited = startsWith.mock.calls.length
  startsWith.mockRestore()
  expect(listed.map(([name]) => name)).toEqual(['b/2001', 'b/2002'])
  expect(visited).toBeLessThan(10)
  expect(list).toHaveBeenCalledExactlyOnceWith('b/', 4, 'b/2000')
})

test('each put, each delete and each KiB of a value counts as a change, until the batch is taken', () => {
  const space = new OverlaySpace(storeOf(new Map()))
  space.put('large', new Uint8Array(3 * 1024))
  space.delete('other')
  expect(space.changeCount).toBe(5)
  space.take()
  expect(space.changeCount).toBe(0)
})

test('a key that is deleted before it has reached the disk is not written at all', () => {
  const space = new OverlaySpace(storeOf(new Map([['stored', Uint8Array.of(1)]])))
  space.put('being-written', Uint8Array.of(1))
  space.take()
  const names = ['new', 'stored', 'being-written']
  for (const name of names) space.put(name, Uint8Array.of(2))
  for (const name of names) space.delete(name)
  expect(names.map((name) => space.get(name))).toEqual([undefined, undefined, undefined])
  space.landed()
  expect([...space.take().keys()]).toEqual(['stored', 'being-written'])
})

test('a value is read from the store once, and again when a state image has replaced it', () => {
  const disk = new Map([['a', Uint8Array.of(1)]])
  const read: string[] = []
  const get = (name: string) => {
    read.push(name)
    return disk.get(name)
  }
  const space = new OverlaySpace({ ...storeOf(disk), get })
  for (const name of ['a', 'b', 'a', 'b']) expect(space.get(name)).toEqual(disk.get(name))
  expect(read).toEqual(['a', 'b'])
  disk.set('a', Uint8Array.of(2)).set('b', Uint8Array.of(3))
  space.replaced()
  expect([space.get('a'), space.get('b')]).toEqual([Uint8Array.of(2), Uint8Array.of(3)])
})

test.each(['', 'é', 'x'.repeat(401), 'a\u0000b'])('%j is no key', (name) => {
  const space = new OverlaySpace(storeOf(new Map()))
  expect(() => space.put(name, Uint8Array.of(1))).toThrow(InvariantError)
})
