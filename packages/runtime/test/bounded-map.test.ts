import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { BoundedMap } from '../src/bounded-map.ts'

test('the oldest entries are dropped, and one that is written again counts as new', () => {
  const notes = new BoundedMap<number, string>(2)
  notes.set(1, 'a').set(2, 'b').set(1, 'c').set(3, 'd')
  expect([...notes]).toEqual([
    [1, 'c'],
    [3, 'd'],
  ])
})

test('the map keeps the newest entries whose weights fit the limit, whatever was deleted or cleared in between', async () => {
  const limit = 10
  const action = fc.record({
    kind: fc.constantFrom('set', 'set', 'set', 'set', 'getOrInsert', 'getOrInsertComputed', 'delete', 'clear'),
    key: fc.nat(8),
    weight: fc.nat(12),
  })
  await fc.assert(
    fc.property(fc.array(action, { maxLength: 60, size: 'max' }), (actions) => {
      const map = new BoundedMap<number, number>(limit, (weight) => weight)
      let expected: (readonly [number, number])[] = []
      for (const { kind, key, weight } of actions) {
        const keepsEntry = kind === 'getOrInsert' || kind === 'getOrInsertComputed'
        expected = kind === 'clear' ? [] : expected.filter(([other]) => keepsEntry || other !== key)
        if (kind === 'clear') map.clear()
        else if (kind === 'delete') map.delete(key)
        else if (keepsEntry) {
          const present = expected.find(([other]) => other === key)
          const value =
            kind === 'getOrInsert' ? map.getOrInsert(key, weight) : map.getOrInsertComputed(key, () => weight)
          expect(value).toBe(present?.[1] ?? weight)
          if (present === undefined) expected.push([key, weight])
        } else {
          map.set(key, weight)
          expected.push([key, weight])
        }
        while (expected.reduce((sum, [, each]) => sum + each, 0) > limit) expected.shift()
        expect([...map]).toEqual(expected)
      }
    }),
  )
})
